/** The record of a store's downtime, as JSON. A damaged one counts as missing, so every period of disuse starts again. */
import { arrayOf, decodeJson, isNumber, optional, shape } from '../../core/stored-json.ts';
import type { UptimeRecord } from '../../core/uptime.ts';

const isUptimeRecord = shape<UptimeRecord>({
  seenMs: isNumber,
  downtimes: arrayOf((one) => Array.isArray(one) && one.length === 2 && one.every(isNumber)),
  steppedMs: optional(isNumber),
});

export function encodeUptime({ seenMs, downtimes, steppedMs }: UptimeRecord): string {
  return JSON.stringify({ seenMs, downtimes, steppedMs });
}

export function decodeUptime(text: unknown): UptimeRecord | undefined {
  return decodeJson(text, isUptimeRecord);
}
