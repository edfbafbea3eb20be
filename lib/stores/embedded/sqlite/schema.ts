/**
 * The schema of a Varve database.
 *
 * `no` identifies one incarnation of a stream and is never reused, so a deleted stream's data can be removed after
 * its name is reused. A run never crosses a segment boundary.
 */

/** `VARV`, in the header of the file where `file` and SQLite look for it. */
export const APPLICATION_ID = 0x56_41_52_56;

/** Increment when an older version could not read what this one writes. */
export const FORMAT_VERSION = 19;

/** The digest of an idempotency key's message, and the hash of a consumer's selection, where null matches anything. Unfinished erasures. */
export const FORMAT_19_COLUMNS = `
  ALTER TABLE idempotency_key ADD COLUMN digest INTEGER;
  ALTER TABLE consumer ADD COLUMN selection INTEGER;
  CREATE TABLE erasure (
    stream INTEGER NOT NULL,
    below INTEGER NOT NULL,
    id TEXT,
    PRIMARY KEY (stream, below)
  ) STRICT, WITHOUT ROWID;
`;

/** Orders the retries that are parked under one key. */
export const FORMAT_17_CHANGES = `
  DROP INDEX parked_by_due;
  CREATE INDEX parked_by_due ON delivery (consumer_group, content ->> 'dueMs', content ->> 'retryMs', first) WHERE kind = 'parked';
`;

/** The record of downtime as JSON. It continues from the time that the countdowns had reached. */
export const FORMAT_15_CHANGES = `
  ALTER TABLE store ADD COLUMN uptime TEXT;
  UPDATE store SET uptime = json_object('seenMs', counted_ms, 'downtimes', json_array()) WHERE counted_ms IS NOT NULL;
  ALTER TABLE store DROP COLUMN counted_ms;
`;

/** A stream's restores as JSON, and the countdowns of `delete_after` as JSON, with the time that they have reached. */
export const FORMAT_14_CHANGES = `
  ALTER TABLE stream ADD COLUMN restores TEXT;
  ALTER TABLE store ADD COLUMN counted_ms INTEGER;

  CREATE TABLE expiry (
    stream INTEGER PRIMARY KEY,
    due_ms INTEGER NOT NULL,
    countdown TEXT
  ) STRICT;
  CREATE INDEX expiry_due ON expiry (due_ms);
`;

/** The turnover of a stream's deduplication cache as JSON, idempotency keys as truncated hashes, and the generations of stored offsets. */
export const FORMAT_13_CHANGES = `
  ALTER TABLE stream ADD COLUMN turnover TEXT;
  CREATE TABLE idempotency_key (
    stream INTEGER NOT NULL,
    key BLOB NOT NULL,
    expires_ms INTEGER NOT NULL,
    PRIMARY KEY (stream, key)
  ) STRICT, WITHOUT ROWID;
  CREATE INDEX idempotency_key_expiry ON idempotency_key (expires_ms);
  ALTER TABLE consumer ADD COLUMN generation INTEGER NOT NULL DEFAULT 0;
  ALTER TABLE consumer ADD COLUMN unfenced INTEGER NOT NULL DEFAULT 1;
`;

/** The progress of a delayed message's fan-out, and schedules with their state as JSON. */
export const FORMAT_12_CHANGES = `
  ALTER TABLE held ADD COLUMN sent_through TEXT;
  CREATE TABLE schedule (
    name TEXT PRIMARY KEY,
    tag TEXT NOT NULL,
    wake_ms INTEGER,
    state TEXT NOT NULL,
    json_checked INTEGER NOT NULL,
    record BLOB NOT NULL
  ) STRICT;
  CREATE INDEX schedule_wake ON schedule (wake_ms) WHERE wake_ms IS NOT NULL;
`;

/** No query needs the index, and it doubled the pages that an ack writes. */
export const FORMAT_11_CHANGES = 'DROP INDEX consumer_group_committed;';

/** The client records and retained messages of MQTT. */
export const FORMAT_10_TABLES = `
  CREATE TABLE mqtt_item (
    kind TEXT NOT NULL,
    key TEXT NOT NULL,
    tag TEXT NOT NULL,
    value BLOB NOT NULL,
    PRIMARY KEY (kind, key)
  ) STRICT;
`;

/** Push targets and their status, both as JSON. */
export const FORMAT_9_COLUMNS = `
  ALTER TABLE consumer_group ADD COLUMN push TEXT;
  ALTER TABLE consumer_group ADD COLUMN push_status TEXT;
  CREATE INDEX consumer_group_push ON consumer_group (stream) WHERE push IS NOT NULL;
`;

/** The random id that ties the segment files to this database, and the messages whose loss an operator accepted. */
export const FORMAT_8_TABLES = `
  CREATE TABLE store (id TEXT NOT NULL, lock_inode TEXT) STRICT;
  INSERT INTO store (id) VALUES (lower(hex(randomblob(16))));

  CREATE TABLE skipped (
    stream INTEGER NOT NULL,
    first INTEGER NOT NULL,
    "end" INTEGER NOT NULL,
    PRIMARY KEY (stream, first)
  ) STRICT, WITHOUT ROWID;
`;

/** Lanes, parked rows and policies. */
export const FORMAT_6_TABLES = `
  CREATE TABLE group_lane (
    consumer_group INTEGER NOT NULL,
    lane INTEGER NOT NULL,
    state TEXT NOT NULL,
    PRIMARY KEY (consumer_group, lane)
  ) STRICT;

  CREATE INDEX parked_by_due ON delivery (consumer_group, content ->> 'dueMs', first) WHERE kind = 'parked';

  CREATE TABLE policies (
    no INTEGER PRIMARY KEY CHECK (no = 1),
    revision INTEGER NOT NULL,
    document TEXT NOT NULL
  ) STRICT;
`;

/** Added in format 2. */
export const RETENTION_TABLES = `
  CREATE INDEX segment_to_pack ON segment (pack_ms) WHERE pack_ms IS NOT NULL;

  CREATE TABLE piece (
    stream INTEGER NOT NULL,
    first INTEGER NOT NULL,
    "end" INTEGER NOT NULL,
    index_start INTEGER NOT NULL,
    bytes INTEGER NOT NULL,
    PRIMARY KEY (stream, first)
  ) STRICT, WITHOUT ROWID;

  CREATE TABLE retention (
    stream INTEGER PRIMARY KEY,
    due_ms INTEGER NOT NULL
  ) STRICT;
  CREATE INDEX retention_due ON retention (due_ms);

  CREATE TABLE removal (
    stream INTEGER NOT NULL,
    kind TEXT NOT NULL,
    first INTEGER NOT NULL,
    below INTEGER NOT NULL,
    PRIMARY KEY (stream, kind, first)
  ) STRICT, WITHOUT ROWID;
`;

/** Added in format 3: consumer offsets and their count per stream. */
export const CONSUMER_TABLES = `
  CREATE TABLE consumer (
    stream INTEGER NOT NULL,
    name TEXT NOT NULL,
    next INTEGER NOT NULL,
    written_ms INTEGER NOT NULL,
    PRIMARY KEY (stream, name)
  ) STRICT, WITHOUT ROWID;
  CREATE INDEX consumer_written ON consumer (stream, written_ms, name);

  CREATE TABLE consumer_count (
    stream INTEGER PRIMARY KEY,
    count INTEGER NOT NULL
  ) STRICT;
`;

/** Added in format 3. `value` is a truncated hash of the deduplication value. */
export const DEDUPLICATION_TABLES = `
  CREATE TABLE recorded_value (
    stream INTEGER NOT NULL,
    value BLOB NOT NULL,
    number INTEGER NOT NULL,
    expires_ms INTEGER NOT NULL,
    PRIMARY KEY (stream, value)
  ) STRICT, WITHOUT ROWID;
  CREATE UNIQUE INDEX recorded_value_number ON recorded_value (stream, number);
`;

/**
 * Added in format 4: exchanges, bindings and routing records. A binding refers to either a `stream` or a `target`
 * exchange. Every binding change increments the exchange's revision.
 */
export const EXCHANGE_TABLES = `
  CREATE TABLE exchange (
    no INTEGER PRIMARY KEY AUTOINCREMENT,
    name TEXT NOT NULL UNIQUE,
    id TEXT NOT NULL UNIQUE,
    created_ms INTEGER NOT NULL,
    settings TEXT NOT NULL,
    revision INTEGER NOT NULL
  ) STRICT;

  CREATE TABLE binding (
    exchange INTEGER NOT NULL,
    name TEXT NOT NULL,
    properties_key TEXT NOT NULL,
    routing_key TEXT NOT NULL,
    arguments TEXT NOT NULL,
    stream INTEGER,
    target INTEGER,
    PRIMARY KEY (exchange, name)
  ) STRICT, WITHOUT ROWID;
  CREATE INDEX binding_stream ON binding (stream) WHERE stream IS NOT NULL;
  CREATE INDEX binding_target ON binding (target) WHERE target IS NOT NULL;

  CREATE TABLE routing_record (
    exchange INTEGER NOT NULL,
    value BLOB NOT NULL,
    number INTEGER NOT NULL,
    rid TEXT NOT NULL,
    started_ms INTEGER NOT NULL,
    expires_ms INTEGER NOT NULL,
    destinations TEXT NOT NULL,
    PRIMARY KEY (exchange, value)
  ) STRICT, WITHOUT ROWID;
  CREATE UNIQUE INDEX routing_record_number ON routing_record (exchange, number);
`;

/**
 * Added in format 4: delayed messages. `place` is the target stream or an exchange's delay scope. Ids sort by due
 * time.
 */
export const TIMER_TABLES = `
  CREATE TABLE held (
    id BLOB NOT NULL UNIQUE,
    place INTEGER NOT NULL,
    held_ms INTEGER NOT NULL,
    bytes INTEGER NOT NULL,
    json_checked INTEGER NOT NULL,
    record BLOB NOT NULL
  ) STRICT;
  CREATE INDEX held_place ON held (place, id);
`;

/**
 * Added in format 5: groups with their state as JSON, delivery rows keyed by class and lowest offset (`end` is
 * exclusive), and member names keyed by hash.
 */
export const GROUP_TABLES = `
  CREATE TABLE consumer_group (
    no INTEGER PRIMARY KEY AUTOINCREMENT,
    stream INTEGER NOT NULL,
    name TEXT NOT NULL,
    id TEXT NOT NULL UNIQUE,
    created_ms INTEGER NOT NULL,
    settings TEXT NOT NULL,
    revision INTEGER NOT NULL,
    state TEXT NOT NULL,
    committed INTEGER NOT NULL,
    used_ms INTEGER NOT NULL,
    inactive_after_ms INTEGER,
    lease_due_ms INTEGER
  ) STRICT;
  CREATE UNIQUE INDEX consumer_group_name ON consumer_group (stream, name);
  CREATE INDEX consumer_group_committed ON consumer_group (stream, committed);
  CREATE INDEX consumer_group_lease ON consumer_group (lease_due_ms) WHERE lease_due_ms IS NOT NULL;

  CREATE TABLE delivery (
    consumer_group INTEGER NOT NULL,
    kind TEXT NOT NULL,
    first INTEGER NOT NULL,
    "end" INTEGER NOT NULL,
    content TEXT NOT NULL,
    PRIMARY KEY (consumer_group, kind, first)
  ) STRICT, WITHOUT ROWID;

  CREATE TABLE member_name (
    consumer_group INTEGER NOT NULL,
    key TEXT NOT NULL,
    name TEXT NOT NULL,
    PRIMARY KEY (consumer_group, key)
  ) STRICT, WITHOUT ROWID;
`;

/** Added in format 5: super streams. Their partitions are ordinary streams with derived names. */
export const SUPER_STREAM_TABLES = `
  CREATE TABLE super_stream (
    name TEXT PRIMARY KEY,
    id TEXT NOT NULL UNIQUE,
    created_ms INTEGER NOT NULL,
    partitions INTEGER NOT NULL,
    declaration TEXT NOT NULL
  ) STRICT, WITHOUT ROWID;
`;

export const SCHEMA = `
  CREATE TABLE stream (
    no INTEGER PRIMARY KEY AUTOINCREMENT,
    name TEXT NOT NULL UNIQUE,
    id TEXT NOT NULL UNIQUE,
    created_ms INTEGER NOT NULL,
    settings TEXT NOT NULL,
    revision INTEGER NOT NULL,
    first INTEGER NOT NULL,
    next INTEGER NOT NULL,
    last_chunk INTEGER NOT NULL,
    time_ms INTEGER NOT NULL,
    bytes INTEGER NOT NULL,
    segment_first INTEGER,
    segment_bytes_before INTEGER,
    segment_first_ms INTEGER,
    fencing_token TEXT
  ) STRICT;

  CREATE TABLE run (
    stream INTEGER NOT NULL,
    base INTEGER NOT NULL,
    "end" INTEGER NOT NULL,
    last_ms INTEGER NOT NULL,
    refs BLOB NOT NULL,
    chunks BLOB NOT NULL
  ) STRICT;
  CREATE UNIQUE INDEX run_base ON run (stream, base);

  CREATE TABLE segment (
    stream INTEGER NOT NULL,
    first INTEGER NOT NULL,
    number INTEGER NOT NULL,
    bytes_before INTEGER NOT NULL,
    first_ms INTEGER NOT NULL,
    "end" INTEGER,
    bytes_through INTEGER,
    last_ms INTEGER,
    pack_ms INTEGER,
    PRIMARY KEY (stream, first)
  ) STRICT, WITHOUT ROWID;

  CREATE TABLE publisher (
    stream INTEGER NOT NULL,
    name TEXT NOT NULL,
    highest_id INTEGER NOT NULL,
    epoch INTEGER,
    first_id INTEGER NOT NULL,
    count INTEGER NOT NULL,
    start INTEGER NOT NULL,
    "end" INTEGER NOT NULL,
    PRIMARY KEY (stream, name)
  ) STRICT, WITHOUT ROWID;
  ${RETENTION_TABLES}
  ${CONSUMER_TABLES}
  ${DEDUPLICATION_TABLES}
  ${EXCHANGE_TABLES}
  ${TIMER_TABLES}
  ${GROUP_TABLES}
  ${SUPER_STREAM_TABLES}
  ${FORMAT_6_TABLES}
  ${FORMAT_8_TABLES}
  ${FORMAT_9_COLUMNS}
  ${FORMAT_10_TABLES}
  ${FORMAT_11_CHANGES}
  ${FORMAT_12_CHANGES}
  ${FORMAT_13_CHANGES}
  ${FORMAT_14_CHANGES}
  ${FORMAT_15_CHANGES}
  ${FORMAT_17_CHANGES}
  ${FORMAT_19_COLUMNS}
`;
