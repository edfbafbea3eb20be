/** The workload without flags. The help shows these values, so this file imports nothing. */
export const FLAG_DEFAULTS = {
  'messages-per-second': '100',
  size: '1KiB',
  batch: '100',
  streams: '1',
  readers: '3',
  'read-every': '1s',
  retention: '7D',
  compression: '1',
  publishers: '1',
  memory: '1024',
  'undelete-days': '35',
  'deliver-hours': '0',
  'push-batch': '10',
  'push-memory': '512',
  handler: '100ms',
  'idempotency-window': '24h',
} as const;
