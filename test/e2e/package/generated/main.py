"""Does the job of generated-clients.full.test.ts through a client from openapi-python-client."""

import sys
from typing import get_args, get_type_hints

from varve_client import Client
from varve_client.api.consumers import store_offset
from varve_client.api.groups import acknowledge_claim, change_group, declare_group, receive
from varve_client.api.publish import publish_messages
from varve_client.api.push import change_group_push
from varve_client.api.queues import change_queue, declare_queue
from varve_client.api.read import read_messages, read_messages_by_body
from varve_client.api.streams import change_stream
from varve_client.models import PublishRequest, ReceiveBodyFormat

client = Client(base_url=sys.argv[1], raise_on_unexpected_status=True)


def call(operation, *path, **arguments):
    response = operation.sync_detailed(*path, client=client, **arguments)
    assert response.status_code < 300, response.content
    return response.parsed


def send(operation, *path, **fields):
    hint = get_type_hints(operation.sync_detailed)["body"]
    model, *_ = get_args(hint) or [hint]
    return call(operation, *path, body=model(**fields))


def texts(page):
    return [message["text"] for message in page.messages]


batch = PublishRequest(messages=[{"text": "a"}, {"text": "b"}])
assert call(publish_messages, "s", body=batch).stored == 2
later = PublishRequest(messages=[{"text": "later", "delay_ms": 3_600_000}])
assert len(call(publish_messages, "s", body=later).held) == 1

assert texts(call(read_messages, "s", from_=1, wait=1)) == ["b"]
assert texts(send(read_messages_by_body, "s")) == ["a", "b"]
page = call(read_messages, "s", consumer="audit", limit=1)
assert texts(call(read_messages, "s", consumer="audit", commit=page.cursor)) == ["b"]
assert send(store_offset, "s", "other", processed=0).next_ == 1

received = send(receive, "s", "g")
assert texts(received) == ["a", "b"]
send(acknowledge_claim, "s", "g", claim=received.claim)
send(declare_group, "s", "other")
assert call(receive, "s", "other", body_format=ReceiveBodyFormat.BASE64).messages[0]["base64"] == "YQ=="

send(change_stream, "s", max_length=5)
send(change_queue, "q", max_length=5)
send(change_group, "s", "g", max_in_flight=5)
send(change_group_push, "idle", "g", batch_size=5)
send(declare_queue, "governed")
