/**
 * Upgrades a database to the current format in one transaction. Values that an older format did not record stay
 * unknown, and retention keeps the affected segments (SPEC T7).
 */
import type { DatabaseSync } from 'node:sqlite';
import { PACK_BYTES_MIN } from '../segments/segment-table.ts';
import {
  CONSUMER_TABLES,
  DEDUPLICATION_TABLES,
  EXCHANGE_TABLES,
  FORMAT_6_TABLES,
  FORMAT_8_TABLES,
  FORMAT_9_COLUMNS,
  FORMAT_10_TABLES,
  FORMAT_11_CHANGES,
  FORMAT_12_CHANGES,
  FORMAT_13_CHANGES,
  FORMAT_14_CHANGES,
  FORMAT_15_CHANGES,
  FORMAT_17_CHANGES,
  FORMAT_19_COLUMNS,
  FORMAT_VERSION,
  GROUP_TABLES,
  RETENTION_TABLES,
  SUPER_STREAM_TABLES,
  TIMER_TABLES,
} from './schema.ts';

/** A segment's last timestamp comes from its last run, which a trim may have removed. */
const FROM_1 = `
  ALTER TABLE stream RENAME COLUMN segment_number TO segment_first;
  UPDATE stream SET segment_first = (SELECT max(segment.first) FROM segment WHERE segment.stream = stream.no)
    WHERE segment_first IS NOT NULL;

  ALTER TABLE segment ADD COLUMN "end" INTEGER;
  ALTER TABLE segment ADD COLUMN bytes_through INTEGER;
  ALTER TABLE segment ADD COLUMN last_ms INTEGER;
  ALTER TABLE segment ADD COLUMN pack_ms INTEGER;
  UPDATE segment SET ("end", bytes_through) = (SELECT later.first, later.bytes_before FROM segment AS later
    WHERE later.stream = segment.stream AND later.first > segment.first ORDER BY later.first LIMIT 1);
  UPDATE segment SET last_ms = (SELECT run.last_ms FROM run WHERE run.stream = segment.stream
    AND run.base >= segment.first AND run.base < segment."end" ORDER BY run.base DESC LIMIT 1);
  UPDATE segment SET pack_ms = last_ms WHERE bytes_through - bytes_before >= ${PACK_BYTES_MIN};

  ALTER TABLE removal RENAME TO removal_1;
  ${RETENTION_TABLES}
  INSERT INTO removal SELECT stream, CASE whole WHEN 1 THEN 'deleted' ELSE 'dropped' END, 0, below
    FROM removal_1;
  DROP TABLE removal_1;
`;

const FROM_2 = `
  ${CONSUMER_TABLES}
  ${DEDUPLICATION_TABLES}
`;

const FROM_3 = `
  ${EXCHANGE_TABLES}
  ${TIMER_TABLES}
`;

const FROM_4 = `
  ${GROUP_TABLES}
  ${SUPER_STREAM_TABLES}
`;

/** Format 7 adds a flag to new segment files, and no tables. */
const FROM_6 = '';

/** Format 16 adds a setting and a field to the state of groups, and no tables. */
const FROM_15 = '';

/** Format 18 adds keeping queues, whose names earlier builds take for damage, and no tables. */
const FROM_17 = '';

/** The erasure of stream 0 releases the free pages, which earlier formats did not overwrite (SPEC FD51). */
const FROM_18 = `
  ${FORMAT_19_COLUMNS}
  INSERT INTO erasure VALUES (0, 0, NULL);
  INSERT INTO erasure SELECT -rowid, 0, key FROM mqtt_item WHERE kind = 'erasure';
  DELETE FROM mqtt_item WHERE kind IN ('erasure', 'erased');
`;

/** Step n upgrades format n + 1 to the next. */
const STEPS = [
  FROM_1,
  FROM_2,
  FROM_3,
  FROM_4,
  FORMAT_6_TABLES,
  FROM_6,
  FORMAT_8_TABLES,
  FORMAT_9_COLUMNS,
  FORMAT_10_TABLES,
  FORMAT_11_CHANGES,
  FORMAT_12_CHANGES,
  FORMAT_13_CHANGES,
  FORMAT_14_CHANGES,
  FORMAT_15_CHANGES,
  FROM_15,
  FORMAT_17_CHANGES,
  FROM_17,
  FROM_18,
];

export function upgradeFormat(database: DatabaseSync, version: number): void {
  if (version < 1 || version >= FORMAT_VERSION) return;
  const steps = STEPS.slice(version - 1).join(';');
  database.exec(`BEGIN IMMEDIATE; ${steps}; PRAGMA user_version = ${FORMAT_VERSION}; COMMIT`);
}
