"""A caller for the helpers of kit.servers that signs as one user, and remembers the signatures."""

from crash import load

from kit import security


class SignedCaller(load.Caller):
    def __init__(self, port, user, password):
        super().__init__(port)
        self.user, self.signatures = security.User(user, password), []

    def call(self, code, fields, body=b""):
        signed = security.sign(self.user, fields, body)
        self.signatures.append(signed["Signature"])
        return super().call(code, signed, body)
