import { type } from 'arktype';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { validateStored } from '../../lib/client/shared/stored-dates.ts';

const at = new Date(0);
const text = at.toJSON();

test.each([
  [
    'that ArkType tells apart by it',
    type({ kind: '1', at: 'Date' }).or({ kind: '2', at: 'string' }).array(),
    [
      { kind: 1, at },
      { kind: 2, at: text },
    ],
  ],
  [
    'beside a text of the same name',
    z.object({ at: z.string(), event: z.object({ at: z.date() }).or(z.object({ id: z.int() })) }),
    { at: text, event: { at } },
  ],
])('LR12: a date comes back from a union %s', async (_, schema, value) => {
  const parse = () => JSON.parse(JSON.stringify(value));

  expect((await validateStored(schema['~standard'], parse(), parse)).value).toEqual(value);
});
