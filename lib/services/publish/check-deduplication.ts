/** Refuses an HTTP header that its stream or queue would not deduplicate by, before anything is stored (SPEC M22). */

import {
  ignoredHttpHeader,
  mayIgnoreHttpHeader,
  type SentHeaders,
} from '../../core/log/deduplication-warnings.ts';
import type { StreamName } from '../../core/log/ids.ts';
import { effectiveSettings } from '../../core/log/settings.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import type { Components } from '../components.ts';
import { refuse } from '../shared/log-error.ts';

interface Destination {
  readonly name: StreamName;
  /** The publish creates it if it is missing. */
  readonly create?: boolean;
}

export async function checkDeduplication(
  { log }: Pick<Components, 'log'>,
  { name, create = false }: Destination,
  messages: readonly SentHeaders[] = [],
): Promise<void> {
  if (!mayIgnoreHttpHeader(messages)) return;
  const ignoredBy = (state: StreamState | undefined) =>
    ignoredHttpHeader(messages, effectiveSettings(state?.settings ?? {}).deduplication?.header);
  // A recent state can admit the request. Only a current one can refuse it.
  const recent = await log.recentTail?.(name);
  if (recent !== undefined && ignoredBy(recent) === undefined) return;
  const state = await log.tail(name);
  if (state !== undefined || create) refuse(ignoredBy(state));
}
