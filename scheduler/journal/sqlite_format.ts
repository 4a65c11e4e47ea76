/**
 * The format of a journal file: its versions, tables and checksums.
 *
 * Every release opens the journals of all earlier ones. A release that raises a version converts the old form
 * when it reads a journal, and stores the new version with its first commit, so that older releases refuse
 * the file from then on. It also adds a golden journal (`tests/support/journal/write_golden.ts`).
 */

import { crc32 } from "node:zlib";

/**
 * Version of the tables, the rows (`rows.ts`, `protocol/values/tagged_json.ts`) and the facts
 * (`scheduler/state/model/journal_facts.ts`). It is stored as SQLite's `user_version`. Version 2 adds
 * tasks with `rerun: false`, which a reader of version 1 would start again; version 1 needs no conversion.
 */
export const SCHEMA_VERSION = 2;

/**
 * Version of the bytes that the scheduler stores without reading them: function bodies and their hashes,
 * arguments, errors, datasets and plugins (`protocol/values/`, and "Function bodies" in
 * `docs/internals/wire.md`). Workers and clients of a later release read them. Raise it if existing bytes get
 * another meaning; a new kind of body or value needs no new version. It does not cover Python's pickles, or
 * the tasks of a Bag, which run only on workers of their client's minor release.
 */
export const PAYLOAD_VERSION = 1;

/** SQLite's `application_id` of a journal: "Dask" in ASCII. */
export const APPLICATION_ID = 0x4461736b;

/** The largest value of a row, in bytes. SQLite limits a whole row to 1 GB. */
export const MAX_VALUE_BYTES = 990_000_000;

/**
 * Creates the tables. `key` is a JSON string, because SQLite's text loses NUL characters and lone surrogates.
 * The one row of `summary` has the number of facts and the sum of their checksums modulo 2^32, which reveal
 * a lost or outdated fact.
 */
export const CREATE_TABLES = `
  CREATE TABLE facts (
    kind TEXT NOT NULL, key TEXT NOT NULL, crc INTEGER NOT NULL, value BLOB, PRIMARY KEY (kind, key)
  );
  CREATE TABLE summary (payload_version INTEGER NOT NULL, count INTEGER NOT NULL, crc_sum INTEGER NOT NULL);
  INSERT INTO summary VALUES (${PAYLOAD_VERSION}, 0, 0);
  PRAGMA application_id = ${APPLICATION_ID};
  PRAGMA user_version = ${SCHEMA_VERSION};
`;

/** Returns the CRC-32 of a row's columns, as they are stored. */
export function checksum(kind: string, key: string, value: Uint8Array): number {
  const start = crc32(kind + key);
  return value.length === 0 ? start : crc32(value, start);
}
