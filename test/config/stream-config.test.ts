import { expect, test } from 'vitest';
import { parseConfig } from '../../lib/server/config/server-config.ts';

const parse = (flags, environment = {}) => parseConfig({ flags, environment });

test('RS1: the stream port is off by default, and also comes from the environment', () => {
  expect(parse({}).config).not.toHaveProperty('streamPort');
  expect(parse({}, { VARVE_STREAM_PORT: '5552' }).config.streamPort).toBe(5552);
});

test.each([
  ['events.example.com', 'events.example.com', undefined],
  ['10.0.0.1:5552', '10.0.0.1', 5552],
  ['[::1]:5551', '::1', 5551],
])('RS1: --stream-advertise takes %s', (text, host, port) => {
  expect(parse({ 'stream-advertise': text }).config.streamAddress).toEqual({ host, port });
});

test.each(['', '::1', 'a:0', 'a:65536', 'rabbitmq-stream://a'])(
  'RS1: --stream-advertise refuses "%s"',
  (text) => {
    expect(parse({ 'stream-advertise': text }).reason).toMatch(/^--stream-advertise must be HOST/);
  },
);
