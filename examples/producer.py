"""Publishes each line of a file once: python3 producer.py STREAM FILE

A line is a JSON object with a unique "id". After a crash, run the program again.
"""

import itertools
import json
import sys

from varve_http import Json, VarveError, call, path_of

# A request can have 100 idempotency keys.
BATCH_MESSAGES_MAX = 100


def message_of(event: Json) -> Json:
    if event.get("id") is None:
        sys.exit(f'each event needs a unique "id", so add one to {event}')
    # The key comes from the event, so it is the same in a retry and in the next run.
    return {"json": event, "idempotency_key": event["id"]}


def produce(stream: str, file_name: str) -> None:
    path = path_of("streams", stream, "messages")
    with open(file_name, encoding="utf-8") as lines:
        messages = (message_of(json.loads(line)) for line in lines if line.strip())
        # One request at a time keeps the order.
        while batch := list(itertools.islice(messages, BATCH_MESSAGES_MAX)):
            result = call("POST", path, body={"messages": batch}, idempotent=True)
            print(f"stored {result['stored']}, duplicates {result['duplicates']}", flush=True)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        produce(sys.argv[1], sys.argv[2])
    except VarveError as error:
        sys.exit(str(error))
