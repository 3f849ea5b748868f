"""Loopback mocks of the object stores that cannot run in a test.

Each class has what its vendor documents, or its users report, as different from Amazon S3. None was
compared with the real service. All verify signatures and checksums.
"""

import base64
import contextlib
import hashlib
import hmac
import http.server
import re
import threading
import time
import urllib.parse
import zlib

from kit import skylark
from kit.s3_server import ACCESS_KEY, BUCKET, SECRET_KEY, Endpoint

CRC, MD5 = "x-amz-checksum-crc32", "content-md5"
SCHEMES = {"AWS4": ("x-amz", "s3/aws4_request"), "GOOG4": ("x-goog", "storage/goog4_request")}
Headers = dict[str, str]
Reply = tuple[int, Headers, bytes]


class S3Error(Exception):
    """Its arguments are the status, the code and the message."""


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):
            super().handle()

    def answer(self) -> None:
        mock = self.server.mock
        headers = {name.lower(): text for name, text in self.headers.items()}
        body = self.rfile.read(int(headers.get("content-length", 0)))
        try:
            with mock.lock:
                status, fields, body = mock.serve(self.command, self.path, headers, body)
        except S3Error as error:
            status, code, message = error.args
            fields = {mock.id_header: "ID42"}
            body = f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode()
        self.send_response_only(status)
        for name, text in (fields | {"Content-Length": str(len(body))}).items():
            self.send_header(name, text)
        self.end_headers()
        self.wfile.write(body)

    do_PUT = do_GET = do_DELETE = answer  # noqa: N815


class Amazon(Endpoint):
    host = "localhost"
    schemes = ("AWS4",)
    id_header = "x-amz-request-id"
    path_style_error = ""
    condition = "if-none-match", "*"
    exists_error = 412, "PreconditionFailed"
    verifies_crc = True
    write_interval_s = 0  # For each name.

    def __init__(self) -> None:
        self.objects: dict[str, bytes] = {}
        self.written_s: dict[str, float] = {}
        self.ignores_condition = False  # As OSS and COS do in a bucket with versioning.
        self.denied: dict[str, str] = {}  # The message for each forbidden method.
        self.lock = threading.Lock()
        server = http.server.ThreadingHTTPServer((skylark.HOST, 0), Handler)
        server.socket.listen(256)
        server.mock, self.port = self, server.server_port
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def check_headers(self, headers: Headers) -> None:
        """Raises the vendor's own errors."""

    def check_signature(self, method: str, path: str, query: str, headers: Headers) -> None:
        pattern = rf"(\w+)-HMAC-SHA256 Credential={ACCESS_KEY}/(.*), SignedHeaders=(.*), Signature="
        _, scheme, scope, signed, signature = re.split(pattern, headers["authorization"])
        if scheme not in self.schemes or not scope.endswith(SCHEMES[scheme][1]):
            raise S3Error(400, "InvalidArgument", "Unknown kind of signature.")
        prefix = SCHEMES[scheme][0]
        names = sorted({*signed.split(";"), *(name for name in headers if name.startswith("x-"))})
        lines = [method, path, query, *(f"{name}:{headers[name]}" for name in names), ""]
        lines += [";".join(names), headers[f"{prefix}-content-sha256"]]
        digest = hashlib.sha256("\n".join(lines).encode()).hexdigest()
        text = "\n".join([f"{scheme}-HMAC-SHA256", headers[f"{prefix}-date"], scope, digest])
        key = (scheme + SECRET_KEY).encode()
        for part in *scope.split("/"), text:
            key = hmac.digest(key, part.encode(), "sha256")
        if key.hex() != signature:
            raise S3Error(403, "SignatureDoesNotMatch", "Wrong signature.")

    def serve(self, method: str, target: str, headers: Headers, body: bytes) -> Reply:
        path, _, query = target.partition("?")
        key = urllib.parse.unquote(path)[1:]
        if not headers["host"].startswith(f"{BUCKET}."):
            if self.path_style_error:
                raise S3Error(403, self.path_style_error, "Put the bucket into the host name.")
            key = key.partition("/")[2]
        self.check_headers(headers)
        self.check_signature(method, path, query, headers)
        if message := self.denied.get("LIST" if query else method):
            raise S3Error(403, "AccessDenied", message)
        if query:
            return self.listing(dict(urllib.parse.parse_qsl(query)))
        if method == "PUT":
            return self.put(key, headers, body)
        if method == "GET":
            return self.get(key, headers)
        self.objects.pop(key, None)
        return 204, {}, b""

    def put(self, key: str, headers: Headers, body: bytes) -> Reply:
        digests = {MD5: hashlib.md5(body, usedforsecurity=False).digest()}
        if self.verifies_crc:
            digests[CRC] = zlib.crc32(body).to_bytes(4, "big")
        verified = {name: headers[name] for name in digests if name in headers}
        if any(base64.b64decode(text) != digests[name] for name, text in verified.items()):
            raise S3Error(400, "BadDigest", "Wrong checksum.")
        if not verified and not key.endswith(".if-none-match"):
            raise S3Error(400, "TestFailed", "A real server would store this without a check.")
        if key in self.objects:
            if self.condition in headers.items() and not self.ignores_condition:
                raise S3Error(*self.exists_error, "The object exists.")
            if time.monotonic() - self.written_s[key] < self.write_interval_s:
                raise S3Error(429, "SlowDown", "Too many writes to this name.")
        self.objects[key], self.written_s[key] = body, time.monotonic()
        return 200, verified, b""

    def get(self, key: str, headers: Headers) -> Reply:
        if (body := self.objects.get(key)) is None:
            raise S3Error(404, "NoSuchKey", "No such object.")
        if "range" not in headers:
            return 200, {}, body
        first, last = (int(n or len(body)) for n in headers["range"].split("=")[1].split("-"))
        if last >= len(body) and self.ignores_long_range(headers):
            return 200, {}, body
        if first >= len(body):
            raise S3Error(416, "InvalidRange", "The range starts after the end.")
        last = min(last, len(body) - 1)
        return 206, {"Content-Range": f"bytes {first}-{last}/{len(body)}"}, body[first : last + 1]

    def ignores_long_range(self, _headers: Headers) -> bool:
        return False

    def listing(self, query: dict[str, str]) -> Reply:
        prefix, after = query.get("prefix", ""), query.get("start-after", "")
        keys = {key for key in self.objects if key.startswith(prefix) and key > after}
        if "delimiter" in query:
            keys = {key[: key.find("/", len(prefix)) + 1] or key for key in keys}
        limit = int(query["max-keys"])
        text = f"<ListBucketResult><IsTruncated>{str(len(keys) > limit).lower()}</IsTruncated>"
        for key in sorted(keys)[:limit]:
            outer, inner = ("CommonPrefixes", "Prefix") if key[-1] == "/" else ("Contents", "Key")
            text += f"<{outer}><{inner}>{key}</{inner}></{outer}>"
        return 200, {}, f"{text}</ListBucketResult>".encode()


class Oss(Amazon):
    id_header = "x-oss-request-id"
    path_style_error = "SecondLevelDomainForbidden"
    condition = "x-oss-forbid-overwrite", "true"
    exists_error = 409, "FileAlreadyExists"
    verifies_crc = False

    def check_headers(self, headers: Headers) -> None:
        if "if-none-match" in headers:
            raise S3Error(501, "NotImplemented", "A PUT takes no If-None-Match.")

    def ignores_long_range(self, headers: Headers) -> bool:
        return headers.get("x-oss-range-behavior") != "standard"


class Cos(Amazon):
    id_header = "x-cos-request-id"
    path_style_error = "PathStyleDomainForbidden"
    condition = "x-cos-forbid-overwrite", "true"
    exists_error = 409, "FileAlreadyExists"
    verifies_crc = False


class Gcs(Amazon):
    schemes = "AWS4", "GOOG4"
    id_header = "x-guploader-uploadid"
    condition = "x-goog-if-generation-match", "0"
    write_interval_s = 1

    def check_headers(self, headers: Headers) -> None:
        if all(any(name.startswith(kind) for name in headers) for kind in ("x-amz-", "x-goog-")):
            raise S3Error(400, "ExcessHeaderValues", "Use x-amz or x-goog headers, not both.")
        if CRC in headers:
            raise S3Error(403, "SignatureDoesNotMatch", "Unknown header.")


class R2(Amazon):
    id_header = "cf-ray"
    write_interval_s = 1

    def check_headers(self, headers: Headers) -> None:
        if CRC in headers and MD5 in headers:
            raise S3Error(400, "InvalidRequest", "Send only one checksum.")
