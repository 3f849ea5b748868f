"""A loopback server that records the calls of rules, and certificates for it."""

import contextlib
import dataclasses
import http.server
import ssl
import threading
import time

from kit import skylark
from kit.node import run


@dataclasses.dataclass
class Call:
    method: str
    path: str
    headers: dict  # With names in lower case.
    body: bytes
    time: float
    client_port: int


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self, status, headers=None):
        self.send_response(status)
        for name, value in {"Content-Length": 0, **(headers or {})}.items():
            self.send_header(name, str(value))
        self.end_headers()

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        headers = {name.lower(): value for name, value in self.headers.items()}
        port = self.client_address[1]
        call = Call(self.command, self.path, headers, body, time.monotonic(), port)
        self.server.calls.append(call)
        self.server.respond(self, call)

    do_GET = do_PUT = do_PATCH = do_DELETE = do_CONNECT = do_POST  # noqa: N815

    def handle(self):
        with contextlib.suppress(OSError):  # The caller may hang up at any time.
            super().handle()

    def log_message(self, *_arguments):
        pass


class Target(http.server.ThreadingHTTPServer):
    """`respond(handler, call)` writes the response; the default is 204."""

    request_queue_size = 256

    def __init__(self, respond=None, *, port=0, certificate=None):
        super().__init__((skylark.HOST, port), Handler)
        self.respond = respond or (lambda handler, _call: handler.answer(204))
        self.calls, self.connections = [], 0
        self.port = self.server_address[1]
        self.url = f"http://{skylark.HOST}:{self.port}"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate)
            self.socket = context.wrap_socket(self.socket, True, do_handshake_on_connect=False)
            self.url = f"https://localhost:{self.port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def verify_request(self, _request, _address):
        self.connections += 1
        return True

    def wait_for(self, count):
        skylark.wait_for(f"{count} calls", lambda: len(self.calls) >= count, seconds=60)
        return self.calls[:count]


class Authority:
    """A private CA, whose certificate is in the file `path`."""

    NEW = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"

    def __init__(self, directory, name="ca"):
        self.path, self.key = directory / f"{name}.pem", directory / f"{name}.key"
        run(*self.NEW.split(), "-subj", f"/CN={name}", "-keyout", self.key, "-out", self.path)

    def issue(self, host):
        """Returns a file with a certificate for the host, and its key."""
        path = self.path.with_suffix(f".{host}.pem")
        subject = "-subj", f"/CN={host}", "-addext", f"subjectAltName=DNS:{host}"
        issuer = "-CA", self.path, "-CAkey", self.key
        path.write_text(run(*self.NEW.split(), *subject, *issuer, "-keyout", "-"))
        return path
