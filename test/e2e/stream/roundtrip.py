"""Publishes and consumes with rstream through the balancer at the given port, and prints what it saw."""
import asyncio
import json
import sys

from rstream import (
    AMQPMessage, CompressionType, Consumer, ConsumerOffsetSpecification, FilterConfiguration,
    OffsetType, Producer, Properties, RawMessage, amqp_decoder,
)

SERVER = dict(host="127.0.0.1", port=int(sys.argv[1]), username="guest", password="guest", load_balancer_mode=True)


async def take(consumer, stream, count, **options):
    received = asyncio.Queue()
    first = ConsumerOffsetSpecification(OffsetType.FIRST)
    await consumer.subscribe(stream, lambda message, _: received.put_nowait(message), offset_specification=first, **options)
    return [await received.get() for _ in range(count)]


async def region_of(message):
    return message.application_properties["region"]


async def main():
    async with Producer(**SERVER) as producer:
        await producer.create_stream("plain")
        for number, text in [(1, b"one"), (1, b"again"), (2, b"two")]:
            await producer.send_wait("plain", RawMessage(text, publishing_id=number), publisher_name="p")
    async with Producer(**SERVER) as producer:
        await producer.send_sub_entry("plain", [b"three", b"four"], CompressionType.Gzip)
    async with Producer(**SERVER, filter_value_extractor=region_of) as producer:
        await producer.create_stream("regions")
        for region in ["us", "eu"]:
            properties = Properties(content_type="application/json")
            message = AMQPMessage(body=b"[1]", properties=properties, application_properties={"region": region})
            await producer.send_wait("regions", message)
    async with Consumer(**SERVER) as consumer:
        plain = await take(consumer, "plain", 4)
        only_eu = FilterConfiguration(values_to_filter=["eu"], predicate=lambda _: True)
        [filtered] = await take(consumer, "regions", 1, decoder=amqp_decoder, filter_input=only_eu)
        await consumer.store_offset("plain", "python", 2)
        print(json.dumps({
            "plain": [text.decode() for text in plain],
            "filtered": filtered.application_properties[b"region"].decode(),
            "stored": await consumer.query_offset("plain", "python"),
        }))


asyncio.run(asyncio.wait_for(main(), 60))
