/** Parses a message's `delay_ms` or `deliver_at` (SPEC L2). */
import { parseDelayMs, parseDeliverAt } from '../../core/delayed/delay.ts';
import type { MessageInput } from '../../services/publish/batch-builder.ts';
import { invalid } from '../../services/shared/log-error.ts';

export interface DelayFields {
  readonly delay_ms?: unknown;
  readonly deliver_at?: unknown;
}

export function messageDelay(
  { delay_ms: delayMs, deliver_at: deliverAt }: DelayFields,
  field: (name: string) => string,
): Pick<MessageInput, 'delay'> {
  if (delayMs === undefined && deliverAt === undefined) return {};
  const name = delayMs === undefined ? 'deliver_at' : 'delay_ms';
  if (delayMs !== undefined && deliverAt !== undefined) {
    throw invalid(
      field(name),
      `${field('delay_ms')} and ${field('deliver_at')} are mutually exclusive`,
    );
  }
  const parsed = delayMs === undefined ? parseDeliverAt(deliverAt) : parseDelayMs(delayMs);
  if (parsed.kind === 'ok') return { delay: { requested: parsed.delay, field: field(name) } };
  throw invalid(field(name), `${field(name)}: ${parsed.reason}`);
}
