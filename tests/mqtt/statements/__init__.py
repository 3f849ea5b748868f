"""The cases of tests/mqtt/conformance, by the chapters of the standards."""
