"""Keeps generated requests from spoiling the server under test. Schemathesis loads this file.

It reuses names from responses, so it would otherwise set any real configuration key, such as the
address of another host, and could lock its own user out.
"""

import os

import schemathesis

CONFIG_KEYS = set(os.environ["API_CONFIG_KEYS"].split())
OWN_USER = os.environ["API_USER"]


@schemathesis.hook
def before_call(context, case, kwargs):
    body = case.body if isinstance(case.body, dict) else {}
    if isinstance(body.get("key"), str) and body["key"] in CONFIG_KEYS:
        body["key"] = "fileReservedTime"
    if case.method.upper() != "GET" and (case.path_parameters or {}).get("username") == OWN_USER:
        case.path_parameters["username"] = "alice"
