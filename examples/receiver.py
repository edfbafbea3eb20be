"""Receives push calls in the batch format: SECRET=whsec_... python3 receiver.py PORT

It needs the package standardwebhooks. In production, run app under any WSGI server.
"""

import json
import os
import sys
import time
from collections.abc import Callable
from wsgiref.simple_server import make_server

from standardwebhooks import Webhook, WebhookVerificationError

from varve_http import Json, warn

BODY_BYTES_MAX = 5 * 1024 * 1024
WEBHOOK = Webhook(os.environ.get("SECRET") or sys.exit("set SECRET to the push target's whsec_ key"))


def handle(message: Json) -> None:
    """Make this idempotent. message["id"] is the same in each attempt."""
    print(f"received order {message['json']['id']}", flush=True)


def respond(request: Json) -> tuple[str, Json]:
    size = int(request.get("CONTENT_LENGTH") or 0)
    if not 0 <= size <= BODY_BYTES_MAX:
        return "413 Content Too Large", {}
    names = ("id", "timestamp", "signature")
    headers = {f"webhook-{name}": request.get(f"HTTP_WEBHOOK_{name.upper()}", "") for name in names}
    try:
        # This checks the signature over the original bytes, and the age of the call.
        batch = WEBHOOK.verify(request["wsgi.input"].read(size), headers)
    except WebhookVerificationError, ValueError:
        return "401 Unauthorized", {}
    # Only the id of a raw call has a hyphen. After a 503, messages wait and use no attempt.
    if "-" in headers["webhook-id"] or "messages" not in batch:
        return "503 Service Unavailable", {"message": 'set the format of the target to "batch"'}
    failures = []
    deadline = time.monotonic() + batch["timeout_ms"] / 1000 / 2
    for message in batch["messages"]:
        # After half of the call's time, the rest goes back without using an attempt.
        if time.monotonic() > deadline:
            failures.append({"itemIdentifier": message["id"], "unstarted": True})
            break
        try:
            handle(message)
        except Exception as error:  # noqa: BLE001 - every failure must be listed
            warn(f"offset {message['offset']} failed: {error!r}")
            failures.append({"itemIdentifier": message["id"], "reason": ascii(error)[:255]})
            break
    # Without keepsOrder, Varve would acknowledge the messages after the listed one.
    return "200 OK", {"batchItemFailures": failures, "keepsOrder": True}


def app(request: Json, start_response: Callable[[str, list[tuple[str, str]]], object]) -> list[bytes]:
    status, result = respond(request)
    start_response(status, [("Content-Type", "application/json")])
    return [json.dumps(result).encode()]


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with make_server("127.0.0.1", int(sys.argv[1]), app) as server:
        warn(f"listening on http://127.0.0.1:{server.server_port}")
        server.serve_forever()
