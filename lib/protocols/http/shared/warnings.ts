/** Warnings about input that was accepted but probably does not do what the sender meant (SPEC IN20). */

import * as z from 'zod';
import { deletesStreams, type Policy } from '../../../core/policies/policy.ts';
import { shellWord } from '../../../core/quote.ts';
import {
  type EntryChange,
  entryWarnings,
  misreadSettings,
} from '../../../core/warnings/entry-warnings.ts';
import type { Warning } from '../../../core/warnings/warning.ts';
import { limitWarnings, WARNINGS_MAX } from '../../../core/warnings/warning-limit.ts';
import type { DelayedLook } from '../../../services/delayed/select-delayed.ts';
import type { RolloutProgress } from '../../../services/policies/change-policies.ts';
import { refuse } from '../../../services/shared/log-error.ts';
import { lazy } from '../schemas/lazy.ts';

const warning = lazy(() =>
  z
    .object({
      code: z.string().describe('Identifies the kind of warning. New codes may be added.'),
      field: z.string().describe('The field, parameter or header concerned.'),
      message: z.string(),
    })
    .meta({ id: 'Warning', description: 'Accepted input that probably has an unintended effect.' }),
);

export function warningList() {
  return z.array(warning()).optional().describe('One entry per cause. Absent if there are none.');
}

export class Warnings {
  readonly #all: Warning[] = [];
  /** The request's JSON body. */
  #written: unknown;

  /** Keeps the first warning for each code and field, so that a batch does not repeat it. */
  add(code: string, field: string, message: string): void {
    if (this.#all.length > WARNINGS_MAX) return;
    if (this.#all.some((one) => one.code === code && one.field === field)) return;
    this.#all.push({ code, field, message });
  }

  addAll(warnings: readonly (Warning | undefined)[]): void {
    for (const one of warnings) if (one) this.add(one.code, one.field, one.message);
  }

  /** Spread this into a JSON response. */
  get fields(): { readonly warnings: readonly Warning[] } | undefined {
    return this.#all.length === 0 ? undefined : { warnings: limitWarnings(this.#all) };
  }

  /** For a policy that changed existing resources, or may yet (SPEC T23). */
  checkRollout(policy: Policy, { changed, complete }: RolloutProgress): void {
    if ((complete && changed === 0) || !deletesStreams(policy)) return;
    this.add(
      'policy_deletes_streams',
      'pattern',
      `the policy changed existing resources (${changed}${complete ? '' : ' so far'}), and deletes each stream that it matches unless that gets a publish within delete-after from now; to keep them, narrow the pattern or delete the policy`,
    );
  }

  /** For a read whose commit is from before a rewind (SPEC C13). */
  addIgnoredCommit(start: number): void {
    this.add(
      'commit_ignored',
      'generation',
      `the commit was not stored, because the consumer was rewound after this generation; reading continues at offset ${start}. Commit the cursor of each page`,
    );
  }

  /** For a purge of a stream or queue that may remember idempotency keys (SPEC M9). */
  addRemainingKeys(): void {
    this.add(
      'idempotency_keys_remain',
      'idempotency_key',
      'a purge keeps idempotency keys until their idempotency_window ends, so a message with such a key is still a duplicate; to publish it again, change its key, such as from 1042 to v2-1042',
    );
  }

  /** For a purge, which leaves delayed messages (SPEC L24). */
  checkRemainingDelayed(
    kind: 'stream' | 'queue',
    name: string,
    { count, isComplete }: DelayedLook,
  ): void {
    if (count === 0 && isComplete) return;
    const figure = count === 0 ? 'not counted' : `${isComplete ? '' : 'at least '}${count}`;
    this.add(
      'delayed_messages_remain',
      kind,
      `a purge leaves delayed messages (${figure}), which will still arrive; to cancel them, run: varve delayed cancel --${kind} ${shellWord(name)} --all`,
    );
  }

  /** For a redrive to an ordered group that went on without the messages (SPEC S25). */
  addLateRedrive(): void {
    this.add(
      'redriven_out_of_order',
      'ordering',
      'later messages may already have run, so the redriven ones arrive out of order; seek the group to the first of them to replay in order, and set on_failure to hold to stop at a dead message',
    );
  }

  /** Settings mean the same in every request that accepts them. */
  checkSettings(written: unknown): void {
    this.#written = written;
    this.addAll(entryWarnings(written));
  }

  /** Call before the request creates or updates a resource, because it refuses misread settings (SPEC IN31). */
  checkChange(change: EntryChange): void {
    refuse(misreadSettings(this.#written, change)[0]);
    this.addAll(entryWarnings(this.#written, change));
  }

  /** As {@link checkChange}. Loads the present settings only if the result depends on them. */
  async checkUpdate(loadSettings: () => Promise<unknown>): Promise<void> {
    if (entryWarnings(this.#written, {}).length > 0)
      this.checkChange({ before: await loadSettings() });
  }
}
