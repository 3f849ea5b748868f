"""The HTTP producer of ../lost_replies: NAME ADDRESS TOPIC.

With the name "http-key", it gives each call an Idempotency-Key and repeats it until it succeeds.
"""

import contextlib
import http.client
import itertools
import sys
import time

NAME, ADDRESS, TOPIC = sys.argv[1:]


def publish(body: str) -> bool:
    time.sleep(0.04)
    fields = {"Idempotency-Key": body} if NAME == "http-key" else {}
    with contextlib.closing(http.client.HTTPConnection(ADDRESS, timeout=20)) as connection:
        try:
            connection.request("POST", f"/api/v1/topics/{TOPIC}/messages", body, fields)
            response = connection.getresponse()
            response.read()
        except (OSError, http.client.HTTPException):
            return False
    if response.status == 200:
        print(f"ok {TOPIC} {body}", flush=True)
    return response.status == 200


for number in itertools.count():
    while not publish(f"{NAME}:{number}") and NAME == "http-key":
        pass
