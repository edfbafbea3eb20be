"""Ships the orders that orders.ts has charged. Uses only the standard library.

Runs until interrupted, or with --drain until no message is left.
"""

import contextlib
import json
import os
import sys
import threading
import time
import urllib.error
import urllib.request
import uuid

URL = os.environ.get("VARVE_URL", "http://127.0.0.1:4600").rstrip("/")
GROUP = f"{URL}/v1/streams/shop-shipments/groups/shipping"
LEASE_SECONDS = 30
HEADERS = {"Content-Type": "application/json"}
if token := os.environ.get("VARVE_TOKEN"):
    HEADERS["Authorization"] = f"Bearer {token}"


def call(method, path, body):
    """Retries through outages. The server recognizes repeated receives and settlements."""
    request = urllib.request.Request(GROUP + path, json.dumps(body).encode(), HEADERS, method=method)
    while True:
        try:
            with urllib.request.urlopen(request, timeout=30) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            problem = error.read().decode()
            if error.code == 409 and json.loads(problem)["code"] == "claim_lost":
                return None  # The lease expired, and another worker has the message.
            if error.code < 500 and error.code != 429:
                sys.exit(problem)
        except OSError as error:
            problem = error
        print(f"retrying: {problem}", file=sys.stderr)
        time.sleep(1)


@contextlib.contextmanager
def leased(claim):
    """Extends the lease while a job runs, so that no other worker gets its message."""
    done = threading.Event()

    def extend():
        while not done.wait(LEASE_SECONDS / 3):
            if call("POST", "/extend", {"claim": claim, "lease": f"{LEASE_SECONDS}s"}) is None:
                return

    threading.Thread(target=extend, daemon=True).start()
    try:
        yield
    finally:
        done.set()


def ship(order):
    print(f"shipped order {order['id']}", flush=True)


def main(drain):
    call("PUT", "", {})
    receive = {"member": uuid.uuid4().hex, "max": 1, "lease": f"{LEASE_SECONDS}s", "wait": 0 if drain else 20}
    while True:
        received = call("POST", "/receive", {**receive, "request_id": uuid.uuid4().hex})
        if not received["messages"]:
            if drain:
                return
            time.sleep(received["poll_after_ms"] / 1000)
            continue
        try:
            with leased(received["claim"]):
                ship(received["messages"][0]["json"])
        except Exception as error:
            print(f"failed: {error!r}", file=sys.stderr)
            call("POST", "/nack", {"claim": received["claim"], "reason": ascii(error)[:255]})
        else:
            call("POST", "/ack", {"claim": received["claim"]})


if __name__ == "__main__":
    try:
        main("--drain" in sys.argv)
    except KeyboardInterrupt:
        pass
