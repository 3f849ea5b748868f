"""A client of the console's port that logs in, as a browser or a program does."""

import base64
import http.client
import json
import re
from typing import NamedTuple

READ_EVERYTHING = [(f"{kind}:*", ["Get", "List"]) for kind in ("Topic", "Group", "Cluster")]


class Answer(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def json(self):
        return json.loads(self.body)


class Visitor:
    """A client of the console whose address is in the banner. It keeps its cookie."""

    def __init__(self, process, tls=None):
        self.url = re.search(r"^  console +(https?://\S+)", process.log.read_text(), re.M)[1]
        self.host, port = re.search(r"//(.*):(\d+)/", self.url).groups()
        self.port, self.tls, self.cookie = int(port), tls, None

    def connect(self):
        if self.tls:
            return http.client.HTTPSConnection(self.host, self.port, timeout=30, context=self.tls)
        return http.client.HTTPConnection(self.host, self.port, timeout=30)

    def fetch(self, method, path, body=None, **headers):
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        if isinstance(body, dict):
            body, headers["Content-Type"] = json.dumps(body), "application/json"
        if self.cookie:
            headers["Cookie"] = self.cookie
        connection = self.connect()
        try:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            return Answer(response.status, response.headers, response.read())
        finally:
            connection.close()

    def api(self, method, path, body=None, **headers):
        return self.fetch(method, f"/api/v1{path}", body, **headers)

    def log_in(self, user):
        answer = self.api("POST", "/session", {"username": user.name, "password": user.password})
        if answer.status == 200:
            self.cookie = answer.headers["Set-Cookie"].split(";")[0]
        return answer


def basic(user):
    return "Basic " + base64.b64encode(f"{user.name}:{user.password}".encode()).decode()
