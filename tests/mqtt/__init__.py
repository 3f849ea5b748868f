"""MQTT test tools and suites. Programs put tests/ on sys.path, and import from `mqtt`."""

import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
