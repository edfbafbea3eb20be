"""A paho client in version 5 that answers one request. Prints a line once it has subscribed. Usage: responder.py PORT"""
import sys

import paho.mqtt.client as mqtt


def answer(client, _data, request):
    client.publish(request.properties.ResponseTopic, request.payload.upper(), 1, properties=request.properties)


client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, protocol=mqtt.MQTTv5)
client.on_connect = lambda *_: client.subscribe("rr/request", 1)
client.on_subscribe = lambda *_: print("ready", flush=True)
client.on_message = answer
client.on_publish = lambda *_: client.disconnect()
client.connect("127.0.0.1", int(sys.argv[1]))
client.loop_forever()
