/** Prints the warnings about settings before a command changes anything, whatever the service's version (SPEC T38, T54). */
import type { Command } from 'commander';
import type { Client, ImportResult } from '../../client/connect.ts';
import { apiNames } from '../../client/options.ts';
import { DELAY_MS_MAX } from '../../core/delayed/delay.ts';
import { durationType } from '../../core/log/field-table.ts';
import {
  AMBIGUOUS_UNIT,
  CHANGE_CODES,
  NO_BACKOFF,
  unitWarning,
} from '../../core/warnings/entry-warnings.ts';
import { limitWarnings } from '../../core/warnings/warning-limit.ts';
import { comingQueueWarnings, comingWarnings } from '../../health/coming-warnings.ts';
import { loadEach } from '../../health/loading.ts';
import { asFields } from '../../wire/fields.ts';
import type { Context } from './context.ts';
import { withoutTargets } from './definitions-file.ts';
import { policyLookup, storedPolicies } from './queue-policies.ts';

/** The name of a queue, or the way to describe any other resource. */
export type Subject = { readonly queue: string } | ((client: Client) => Promise<object>);

const DELAY = {
  type: durationType({ min: 0, max: DELAY_MS_MAX }, { isDelay: true }),
  description: '',
};

export async function warnOfSettings(
  context: Context,
  settings: object,
  subject: Subject,
): Promise<void> {
  const written = apiNames(settings);
  const client = context.connect(1);
  const warnings = await (typeof subject === 'function'
    ? comingWarnings(written, () => subject(client))
    : comingQueueWarnings(client, { name: subject.queue, written, lookUp: policyLookup(client) }));
  for (const warning of warnings) context.printWarning(warning);
  // The service gets `6min` as `6m`.
  context.ignoreWarning(AMBIGUOUS_UNIT);
}

/** For `--delay`, which has no earlier value. */
export function withDelayWarning(command: Command, context: Context): Command {
  return command.on('option:delay', (value: string) => {
    const warning = unitWarning({ field: 'delay', row: DELAY, value });
    if (warning) context.printWarning(warning);
  });
}

/** A queue that loses its target here is not asked for a backoff, because it needs none where the whole file is applied. */
export function withoutPushTargets(context: Context, document: unknown): unknown {
  for (const [at, queue] of [asFields(document)['queues']].flat().entries())
    if (asFields(queue)['push']) context.ignoreWarning(NO_BACKOFF, `queues[${at}].backoff`);
  return withoutTargets(document);
}

/** Adds the warnings that the dry run of a service up to 0.10.0 lacks. */
export async function warnOfDefinitions(
  context: Context,
  json: string,
  { changes, removals }: ImportResult,
): Promise<void> {
  if (removals?.later !== undefined || changes.length === 0) return;
  // The libraries for patterns and cron expressions are slow to load.
  const { finish, parsePlain, plainDocument } = await import(
    '../../core/policies/plain-document.ts'
  );
  const { definitionWarnings, mayNeedBackoff, NOTHING_DEPLOYED } = await import(
    '../../core/warnings/definition-warnings.ts'
  );
  const sections = asFields(JSON.parse(json));
  const definitions = parsePlain(sections);
  if (definitions === undefined) return;
  const client = context.connect(1);
  const policies = await storedPolicies(client).catch(() => []);
  const pushedQueues = await loadEach(mayNeedBackoff(changes), undefined, async (name) => {
    const described = await client
      .queue(name)
      .describe()
      .catch(() => undefined);
    return described?.push ? name : undefined;
  });
  const deployed = { ...NOTHING_DEPLOYED, changes, policies, pushedQueues };
  const warnings = finish(definitionWarnings(plainDocument(sections), definitions, deployed));
  const lacking = warnings.filter(({ code }) => CHANGE_CODES.includes(code));
  for (const warning of limitWarnings(lacking)) context.printWarning(warning);
}
