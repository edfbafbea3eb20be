"""A paho client that subscribes, goes offline and resumes. Prints what it saw. Usage: device.py PORT tcp|websockets"""
import json
import queue
import sys

import paho.mqtt.client as mqtt
import paho.mqtt.publish as publish

port, transport = int(sys.argv[1]), sys.argv[2]
events = queue.Queue()
seen = []


def connect():
    client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, transport, clean_session=False, transport=transport)
    client.on_connect = lambda _client, _data, flags, *_: events.put(["resumed", flags.session_present])
    client.on_subscribe = lambda _client, _data, _id, codes, _: events.put(["granted", codes[0].value])
    client.on_message = lambda _client, _data, one: events.put([one.payload.decode(), one.qos, bool(one.retain)])
    client.connect("127.0.0.1", port)
    client.loop_start()
    return client


def take(count):
    seen.extend(events.get(timeout=20) for _ in range(count))


def leave(client):
    # The acknowledgement of this publish follows those of the deliveries.
    client.publish("flush", qos=1).wait_for_publish(20)
    client.disconnect()
    client.loop_stop()


def send(*messages):
    publish.multiple([(f"{transport}/t", *one) for one in messages], "127.0.0.1", port, transport=transport)


send(("kept", 1, True))
device = connect()
take(1)
device.subscribe(f"{transport}/+", 1)
take(2)
leave(device)
send(("once", 1, False), ("exactly", 2, False))
device = connect()
take(3)
leave(device)
print(json.dumps(seen))
