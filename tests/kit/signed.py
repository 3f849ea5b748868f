"""A remoting connection that signs its requests, and remembers the signatures."""

import base64
import hmac

from crash import load


class SignedCaller(load.Caller):
    def __init__(self, port, user, password):
        super().__init__(port)
        self.user, self.password, self.signatures = user, password, []

    def call(self, code, fields, body=b""):
        fields = {name: str(value) for name, value in fields.items()} | {"AccessKey": self.user}
        text = "".join(value for _, value in sorted(fields.items())).encode() + body
        digest = hmac.digest(self.password.encode(), text, "sha1")
        self.signatures.append(base64.b64encode(digest).decode())
        return super().call(code, fields | {"Signature": self.signatures[-1]}, body)
