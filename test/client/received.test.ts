import { expect, test } from 'vitest';
import { decodeReceived } from '../../lib/client/work/received.ts';

const decode = (text: string) => decodeReceived(new TextEncoder().encode(text));
const rest = '"committed":4,"poll_after_ms":0';

test('P10 S9: received messages keep every digit, and carry their delivery fields', () => {
  const { token, messages, gap } = decode(
    `{"claim":"0.a-1","deadline":1,"member":"m","partition":7,"stream":"o-7","messages":[
      {"offset":9007199254740991,"timestamp":5,"key":"k","partition":7,"attempt":3,"delays":2,"json":{"n":12345678901234567890.10}},
      {"offset":3,"timestamp":5,"text":"ü"}],"gap":{"requested":1,"first_available":3,"missing":2},${rest}}`,
  );

  expect(token).toBe('0.a-1');
  expect(messages.map((one) => [one.offset, one.text(), one.attempt, one.delays])).toEqual([
    [9_007_199_254_740_991, '{"n":12345678901234567890.10}', 3, 2],
    [3, 'ü', 1, 0],
  ]);
  expect(messages.map(({ key, partition }) => [key, partition])).toEqual([
    ['k', 7],
    [undefined, undefined],
  ]);
  expect(gap).toEqual({ requested: 1, firstAvailable: 3, missing: 2 });
});

test('S2: an empty response has no claim', () => {
  const received = decode(`{"claim":null,"deadline":null,"member":"m","messages":[],${rest}}`);

  expect(received).toEqual({ token: undefined, messages: [], gap: undefined, isIdle: false });
});

test.each([
  ['not JSON', '<html>'],
  ['truncated', '{"claim":"a-1","messages":[{"offset":1,"timestamp":1,"text":"a"}'],
  ['an invalid offset', `{"claim":"a-1","messages":[{"offset":1.5,"text":"a"}],${rest}}`],
  [
    'an invalid attempt',
    `{"claim":"a-1","messages":[{"offset":1,"timestamp":1,"text":"a","attempt":"x"}],${rest}}`,
  ],
])('S2: an invalid response is rejected: %s', (_, text) => {
  expect(() => decode(text)).toThrow(expect.objectContaining({ code: 'bad_answer' }));
});
