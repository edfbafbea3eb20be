/** MQTT input decodes or throws a ProtocolError, however it is split, and damage does not affect another connection. */
import assert from 'node:assert/strict';
import { generate } from 'mqtt-packet';
import { PacketReader, ProtocolError } from '../../../lib/gateways/mqtt/packets.ts';
import { mutateBytes } from '../mutate-bytes.ts';
import { plainTarget } from '../run-rounds.ts';

export const mqttPackets = plainTarget('mqtt-packets', 2_000, (chance) => {
  const topic = () => chance.pick(['a', 'a/é', '/', '\ufffd']);
  const payload = () => Buffer.from(chance.bytes(chance.oneIn(5) ? 300 : 5));
  const messageId = 1 + chance.below(0xffff);
  const will = { topic: topic(), payload: payload(), qos: chance.below(3) };
  const packets = [
    {
      cmd: 'connect',
      clientId: 'c',
      ...(chance.oneIn(2) && { will, username: 'u', password: payload() }),
    },
    ...chance.some(5, () =>
      chance.pick([
        { cmd: 'publish', topic: topic(), payload: payload(), qos: chance.below(3), messageId },
        { cmd: 'subscribe', subscriptions: [{ topic: topic(), qos: chance.below(3) }], messageId },
        { cmd: 'unsubscribe', unsubscriptions: [topic(), '#'], messageId },
        { cmd: chance.pick(['puback', 'pubrel', 'pingreq', 'disconnect']), messageId },
      ]),
    ),
  ];
  const encoded = packets.map((packet) => generate(packet));
  const valid = Buffer.concat(encoded);
  const damaged = Buffer.from(mutateBytes(chance, Uint8Array.from(valid)));
  const step = 1 + chance.below(30);
  assert.deepEqual(decodeAll(damaged, step), decodeAll(damaged, damaged.length));
  assert.deepEqual(
    decodeAll(valid, step).map((packet) => generate(packet)),
    encoded,
  );
});

function decodeAll(source, step) {
  const reader = new PacketReader();
  const seen = [];
  try {
    for (let at = 0; at < source.length; at += step)
      reader.read(source.subarray(at, at + step), (packet) => seen.push(packet));
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    seen.push(error.message);
  }
  return seen;
}
