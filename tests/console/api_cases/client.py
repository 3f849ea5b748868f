"""A client of the HTTP API that holds every answer to the OpenAPI document."""

import base64
import http.client
import json
import re
import urllib.parse
from typing import Any, NamedTuple

from kit import skylark

PREFIX = "/api/v1"
TYPES = {
    "string": (str,),
    "integer": (int,),
    "number": (int, float),
    "boolean": (bool,),
    "array": (list,),
    "object": (dict,),
    "null": (type(None),),
}


class Answer(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: Any  # JSON data, or bytes for other media types.


def check_value(value, schema, where):
    """Stricter than JSON Schema: a member that the document does not name is a fault."""
    names = schema["type"] if isinstance(schema["type"], list) else [schema["type"]]
    assert any(type(value) in TYPES[name] for name in names), f"{where}: {value!r} is no {names}"
    if isinstance(value, list):
        for element in value:
            check_value(element, schema["items"], f"{where}[]")
    elif isinstance(value, dict):
        missing = set(schema.get("required", ())) - set(value)
        assert not missing, f"{where} lacks {missing}"
        for name, member in value.items():
            rule = schema.get("properties", {}).get(name, schema.get("additionalProperties"))
            assert rule, f"{where}.{name} is not in openapi.json: {member!r}"
            check_value(member, rule, f"{where}.{name}")


def quote(name):
    return urllib.parse.quote(name, safe="")


class Client:
    """`user` is a kit.security.User, or None. `succeeded` collects operation ids."""

    def __init__(self, port, user=None):
        self.port, self.user, self.succeeded = port, user, set()
        self.openapi = self.send("GET", "/openapi.json").body

    def send(self, method, target, body=None, headers=None):
        """Sends bytes as they are, and other bodies as JSON. Does not check the answer."""
        fields = dict(headers or {})
        if body is not None and not isinstance(body, bytes):
            body = json.dumps(body).encode()
            fields.setdefault("Content-Type", "application/json")
        if self.user:
            fields["Authorization"] = (
                "Basic " + base64.b64encode(":".join(self.user).encode()).decode()
            )
        connection = http.client.HTTPConnection(skylark.HOST, self.port, timeout=60)
        try:
            connection.request(method, PREFIX + target, body, fields)
            response = connection.getresponse()
            content = response.read()
        finally:
            connection.close()
        is_json = content and response.headers.get_content_type() == "application/json"
        return Answer(
            response.status, response.headers, json.loads(content) if is_json else content
        )

    def operations(self):
        """Yields the method, the path and the description of each route."""
        for path, methods in self.openapi["paths"].items():
            for method, operation in methods.items():
                yield method.upper(), path, operation

    def find_operation(self, method, target):
        for known, path, operation in self.operations():
            pattern = re.sub(r"\{\w+\}", "[^/]+", path)
            if known == method and re.fullmatch(pattern, target.split("?")[0]):
                return operation
        return None

    def call(self, method, target, body=None, headers=None):
        answer = self.send(method, target, body, headers)
        operation, where = self.find_operation(method, target), f"{method} {target[:200]}"
        response = operation and operation["responses"].get(str(answer.status))
        assert response or not operation, f"{where}: undocumented {answer.status} {answer.body}"
        if answer.status >= 400:
            check_value(answer.body, self.openapi["components"]["schemas"]["Error"], where)
            return answer
        self.succeeded.add(operation["operationId"])
        media = response["content"][answer.headers.get_content_type()]
        if not isinstance(answer.body, bytes):
            check_value(answer.body, media["schema"], where)
        return answer

    def expect(self, status, method, target, body=None, headers=None):
        """Returns the body of an answer that must have this status."""
        answer = self.call(method, target, body, headers)
        assert answer.status == status, f"{method} {target[:200]}: {answer.status} {answer.body}"
        return answer.body

    def get(self, path, **query):
        return self.expect(200, "GET", f"{path}?{urllib.parse.urlencode(query, doseq=True)}")

    def wait_for_operation(self, started):
        """Takes the body of a 202, and returns the operation after its end."""
        path = f"/operations/{started['operation']['id']}"
        skylark.wait_for(path, lambda: self.get(path)["operation"]["state"] != "running")
        return self.get(path)["operation"]
