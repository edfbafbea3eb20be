import { expect, onTestFinished, test, vi } from 'vitest';
import { nextStructure } from '../../lib/core/groups/plan-maintenance.ts';
import { unavailableError } from '../../lib/ports/store-error.ts';
import {
  loadGroup,
  queueReference,
  viewWithoutRows,
} from '../../lib/services/groups/load-group.ts';
import { saveChange } from '../../lib/services/groups/save-change.ts';
import { GROUP_CHECKS } from '../../lib/services/scheduled/due-work.ts';
import { createApi } from '../support/api.ts';
import { deadTo, newQueue } from '../support/queues/queue-steps.ts';

test('DL8: deliver keeps running for dead letters whose check is about to be due', async () => {
  const api = createApi({ store: 'aws' });
  onTestFinished(api.close);
  const { components, clock } = api;
  await newQueue(api, 'dead');
  const queue = await newQueue(api, 'q', deadTo('dead'));
  await queue.publish('a');
  vi.spyOn(components.appends, 'submit').mockRejectedValue(unavailableError('down'));
  await queue.nack(false);
  const isUrgent = () => GROUP_CHECKS.isUrgent(components, clock.nowMs() + 60_000);
  expect(await isUrgent()).toBe(false);

  const loaded = await loadGroup(components, queueReference('q'));
  const structure = {
    ...nextStructure(viewWithoutRows(components, loaded)),
    leaseDueMs: clock.nowMs() + 50,
  };
  await saveChange(components, loaded, { structure });

  expect(await isUrgent()).toBe(true);
});
