"""Run by python-client.full.test.ts. The generated functions send every documented default."""

import sys
from typing import get_args, get_type_hints

from varve_client import Client
from varve_client.api.consumers import store_offset
from varve_client.api.groups import acknowledge_claim, declare_group, receive
from varve_client.api.publish import publish_messages
from varve_client.api.read import read_messages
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
assert call(publish_messages, "s", body=batch, create=True).stored == 2
assert texts(call(read_messages, "s")) == ["a", "b"]

send(store_offset, "s", "audit", processed=0)
assert texts(call(read_messages, "s", consumer="audit")) == ["b"]

send(declare_group, "s", "g")
received = send(receive, "s", "g")
assert texts(received) == ["a", "b"]
assert send(acknowledge_claim, "s", "g", claim=received.claim).committed == 2

call(publish_messages, "s", body=batch)
assert call(receive, "s", "g", body_format=ReceiveBodyFormat.BASE64).messages[0]["base64"] == "YQ=="
