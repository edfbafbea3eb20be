import type { CloudEvent } from 'cloudevents';
import * as fc from 'fast-check';
import { describe, expect } from 'vitest';
import { createApi } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import {
  anyEvent,
  type EventMembers,
  MODES,
  publishEvents,
  readEvents,
} from '../../support/publish/cloud-events.ts';
import { createStream } from '../../support/publish/publish-steps.ts';

const bulkTest = inProcess('thousands of requests');

/** Converts an event to a plain object, because the SDK's class hides its fields from comparisons. */
const fieldsOf = (event: CloudEvent<unknown>): EventMembers => ({ ...event });

describe.for(MODES)('%s', (mode) => {
  bulkTest('CE4: arbitrary events round-trip', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(anyEvent(mode !== 'binary'), { minLength: 1, maxLength: 5 }),
        async (events) => {
          const api = createApi();
          await createStream(api);
          const responses = await publishEvents(api, mode, events);

          expect(responses.map(({ status }) => status)).toEqual(responses.map(() => 200));
          expect(await readEvents(api)).toEqual(events.map(fieldsOf));
          await api.close();
        },
      ),
      { numRuns: 60 },
    );
  });
});
