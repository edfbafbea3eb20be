"""Ships orders as one of a group's workers: python3 worker.py [STREAM GROUP] [--drain]

By default, it takes those that orders.ts has charged. With --drain, it ends when no message is available.
"""

import sys
import threading
import time
import uuid

from varve_http import WAIT_SECONDS, Json, VarveError, call, path_of, warn

LEASE_SECONDS = 30


def ship(order: Json, lost: threading.Event) -> None:
    """Make this idempotent. A long job should end once lost is set, because another worker may have its message."""
    print(f"shipped order {order['id']}", flush=True)


def update_claim(path: str, body: Json) -> bool:
    """Returns False if the claim is lost. The short timeout leaves time for a retry within the lease."""
    try:
        call("POST", path, body=body, idempotent=True, timeout=LEASE_SECONDS / 3)
    except VarveError as error:
        if error.code != "claim_lost":
            raise
        warn(str(error))
        return False
    return True


def extend(group: str, claim: str) -> bool:
    return update_claim(f"{group}/extend", {"claim": claim, "lease": f"{LEASE_SECONDS}s"})


def process(group: str, claim: str, message: Json) -> None:
    began = time.monotonic()
    done = threading.Event()
    lost = threading.Event()

    def keep_lease() -> None:
        try:
            while not done.wait(LEASE_SECONDS / 3) and extend(group, claim):
                if time.monotonic() - began > 3 * LEASE_SECONDS:
                    warn(f"offset {message['offset']} is still running")
        finally:
            lost.set()

    threading.Thread(target=keep_lease, daemon=True).start()
    try:
        ship(message["json"], lost)
    except Exception as error:  # noqa: BLE001 - no failed job may end the worker
        warn(f"offset {message['offset']} failed: {error!r}")
        update_claim(f"{group}/nack", {"claim": claim, "reason": ascii(error)[:255]})
    else:
        if not lost.is_set():
            update_claim(f"{group}/ack", {"claim": claim})
    finally:
        done.set()


def work(stream: str, name: str, drain: bool) -> None:
    group = path_of("streams", stream, "groups", name)
    # Each process has its own member name. One message per claim keeps any ordering of the group.
    options = {"member": uuid.uuid4().hex, "max": 1, "lease": f"{LEASE_SECONDS}s", "wait": 0 if drain else WAIT_SECONDS}
    while True:
        began = time.monotonic()
        # With a request id, a retry returns the same claim, whose lease may have nearly run out by then.
        received = call("POST", f"{group}/receive", body={**options, "request_id": uuid.uuid4().hex}, idempotent=True)
        is_fresh = time.monotonic() - began < LEASE_SECONDS / 3
        if "gap" in received:
            warn(f"messages were deleted before they were processed: {received['gap']}")
        if received["messages"]:
            if is_fresh or extend(group, received["claim"]):
                process(group, received["claim"], received["messages"][0])
        elif drain and "gap" not in received:
            return
        else:
            time.sleep(received["poll_after_ms"] / 1000)


if __name__ == "__main__":
    names = [argument for argument in sys.argv[1:] if argument != "--drain"]
    if len(names) not in (0, 2):
        sys.exit(__doc__)
    try:
        if not names:
            names = ["shop-shipments", "shipping"]
            call("PUT", path_of("streams", names[0], "groups", names[1]), idempotent=True)
        work(names[0], names[1], drain="--drain" in sys.argv)
    except VarveError as error:
        sys.exit(str(error))
    except KeyboardInterrupt:
        pass
