"""Handles every message in order, from a stored offset: python3 consumer.py STREAM CONSUMER [--drain]

With --drain, it ends when no message is left.
"""

import json
import sys
import time

from varve_http import WAIT_SECONDS, Json, VarveError, call, path_of


def handle(message: Json) -> None:
    """A message can come again after a crash, so make this idempotent."""
    print(json.dumps(message), flush=True)


def consume(stream: str, consumer: str, drain: bool) -> None:
    path = path_of("streams", stream, "messages")
    # on_gap stops the program if messages were deleted before it read them.
    query = {"consumer": consumer, "from_default": "first", "on_gap": "error", "limit": 100}
    # This page is empty. Its commit stores the start, so that a restart cannot move one such as "next" or "1h".
    page = call("GET", path, {**query, "before": 0})
    while True:
        page = call("GET", path, {**query, "commit": page["cursor"], "wait": 0 if drain else WAIT_SECONDS})
        for message in page["messages"]:
            handle(message)
        if not page["messages"]:
            if drain and page["up_to_date"]:
                return
            time.sleep(page["poll_after_ms"] / 1000)


if __name__ == "__main__":
    if len(sys.argv) < 3 or sys.argv[3:] not in ([], ["--drain"]):
        sys.exit(__doc__)
    try:
        consume(sys.argv[1], sys.argv[2], drain=len(sys.argv) == 4)
    except VarveError as error:
        sys.exit(str(error))
