/** MQTT input decodes or throws a ProtocolError, however it is split, and damage does not affect another connection. */
import assert from 'node:assert/strict';
import { generate, parser } from 'mqtt-packet';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { encodePublish5, messageOf } from '../../../lib/protocols/mqtt/message-mapping.ts';
import { PacketReader } from '../../../lib/protocols/mqtt/packets.ts';
import { ProtocolError } from '../../../lib/protocols/mqtt/reasons.ts';
import { fromWill, toWill } from '../../../lib/services/mqtt/messages.ts';
import { LogError } from '../../../lib/services/shared/log-error.ts';
import { mutateBytes } from '../mutate-bytes.ts';
import { plainTarget } from '../run-rounds.ts';

export const mqttPackets = plainTarget('mqtt-packets', 2_000, (chance) => {
  const topic = () => chance.pick(['a', 'a/é', '/', '\ufffd']);
  const payload = () => Buffer.from(chance.bytes(chance.oneIn(5) ? 300 : 5));
  const messageId = 1 + chance.below(0xffff);
  const options = { protocolVersion: chance.pick([3, 4, 5, 5]) };
  const some = (all) => Object.fromEntries(Object.entries(all).filter(() => chance.oneIn(2)));
  const userProperties = {
    [chance.pick(['a', '', 'CC', '__proto__', 'x-death', '"\\'])]: chance.pick([
      topic(),
      ['\n', ''],
    ]),
  };
  const properties = some({
    userProperties,
    contentType: topic(),
    responseTopic: topic(),
    correlationData: payload(),
    messageExpiryInterval: chance.below(9),
    payloadFormatIndicator: true,
  });
  const will = {
    properties: { ...properties, willDelayInterval: 1 },
    topic: topic(),
    payload: payload(),
    qos: chance.below(3),
  };
  const packets = [
    {
      cmd: 'connect',
      clientId: 'c',
      ...options,
      protocolId: options.protocolVersion === 3 ? 'MQIsdp' : 'MQTT',
      properties: some({
        userProperties,
        receiveMaximum: 1,
        maximumPacketSize: 99,
        sessionExpiryInterval: 1,
      }),
      ...(chance.oneIn(2) && { will, username: 'u', password: payload() }),
    },
    ...chance.some(5, () =>
      chance.pick([
        {
          cmd: 'publish',
          topic: topic(),
          payload: payload(),
          qos: chance.below(3),
          messageId,
          properties,
        },
        {
          cmd: 'subscribe',
          subscriptions: [
            { topic: topic(), qos: chance.below(3), nl: chance.oneIn(2), rh: chance.below(3) },
          ],
          messageId,
          properties: some({ subscriptionIdentifier: messageId }),
        },
        { cmd: 'unsubscribe', unsubscriptions: [topic(), '#'], messageId },
        {
          cmd: chance.pick(['puback', 'pubrel', 'pingreq', 'disconnect']),
          messageId,
          reasonCode: 0,
          properties: { reasonString: topic() },
        },
      ]),
    ),
  ];
  const encoded = packets.map((packet) => generate(packet, options));
  const valid = Buffer.concat(encoded);
  const damaged = Buffer.from(mutateBytes(chance, Uint8Array.from(valid)));
  const step = 1 + chance.below(30);
  assert.deepEqual(decodeAll(damaged, step), decodeAll(damaged, damaged.length));
  for (const packet of decodeAll(damaged, step))
    if (packet.will || packet.cmd === 'publish') forward(packet.will ?? packet);
  assert.deepEqual(
    decodeAll(valid, step).map((packet) => generate(packet, options)),
    encoded,
  );
});

/** Whatever the reader accepts is refused with a reason, or reaches a subscriber as a valid packet. */
function forward(packet) {
  try {
    const seen = [];
    parser({ protocolVersion: 5 })
      .on('packet', (one) =>
        seen.push(one.topic, one.payload, one.messageId, one.properties?.correlationData),
      )
      .parse(encodePublish5(fromWill(toWill(messageOf(packet, ANYONE))), 7, false));
    assert.deepEqual(seen, [packet.topic, packet.payload, 7, packet.properties?.correlationData]);
  } catch (error) {
    if (!(error instanceof LogError || error instanceof ProtocolError)) throw error;
  }
}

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
