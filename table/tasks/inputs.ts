/** Makes the inputs of a pass readable for DuckDB. */

import { rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import type { Pack, Piece as BagPiece, Skipped } from "../../collection/tasks/contract.ts";
import { type Batch, chunksIn, fromBytes } from "../../collection/tasks/pieces.ts";
import type { Destination, Split, StagedFile } from "../../formats/common/format.ts";
import type { Declared, Field } from "../../formats/common/parquet_columns.ts";
import { BadRowError } from "../../formats/common/writer.ts";
import { lostPart, stagedUrl } from "../../formats/write.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { Storage } from "../../storage/storage.ts";
import type { InputData, InputFormat, Piece, Schema } from "./common/contract.ts";
import { emptyQuery } from "./common/sql_text.ts";
import { queryOfPieces } from "./engine/pieces.ts";
import { storeRows } from "./engine/rows.ts";
import type { Session } from "./engine/session.ts";
import { checkUnchanged, parquetQuery } from "./files/parquet_files.ts";
import { type Counts, generalQuery, plainQuery } from "./files/text_files.ts";

/** The inputs of one attempt at a pass. */
export class Inputs {
  /** The bad and good rows so far, by pack. */
  readonly skipped: Record<string, Skipped[string]> = {};
  /** Whether DuckDB parses text, so that its error may be about a row of a file. */
  parsesText = false;
  readonly #session: Session;
  readonly #mayParseText: boolean;
  readonly #splits: Split[] = [];

  constructor(session: Session, mayParseText: boolean) {
    this.#session = session;
    this.#mayParseText = mayParseText;
  }

  /** Returns the query that gives the rows of one input. */
  query(format: InputFormat, data: InputData): Promise<string> {
    switch (format.kind) {
      case "pieces":
        for (const { skipped } of data as Piece[]) Object.assign(this.skipped, skipped);
        return queryOfPieces(this.#session, data as Piece[]);
      case "files":
        return this.#files(format.schema, data as Pack[]);
      case "bag":
        return this.#bag(format.fields, data as BagPiece[]);
      case "staged":
        return this.#staged(format.destination, data as StagedFile[]);
    }
  }

  /** Throws if a file that DuckDB has read was changed since its listing. */
  async checkFiles(): Promise<void> {
    for (const split of this.#splits) await checkUnchanged(split);
  }

  async #files(schema: Schema, packs: readonly Pack[]): Promise<string> {
    const queries: string[] = [];
    for (const { id, splits } of packs) {
      const [split] = fromBytes(splits) as Set<Split>;
      queries.push(`(${await this.#split(id, split as Split, schema)})`);
    }
    return queries.length > 0 ? queries.join(" union all ") : emptyQuery(schema);
  }

  async #split(id: string, split: Split, schema: Schema): Promise<string> {
    this.#splits.push(split);
    if (split.format === "parquet") return await parquetQuery(this.#session, split, schema);
    const counts: Counts = [0, 0];
    if (split.options.badRows === "skip") this.skipped[id] = counts;
    const plain = this.#mayParseText ? await plainQuery(this.#session, split, schema, counts) : undefined;
    this.parsesText ||= plain !== undefined;
    return plain ?? await generalQuery(this.#session, split, schema, counts);
  }

  async #bag(fields: readonly Field<Declared>[], pieces: readonly BagPiece[]): Promise<string> {
    const batches = chunksIn(pieces).map(({ bytes }) => {
      const { rows, skipped } = fromBytes(bytes) as Batch;
      Object.assign(this.skipped, skipped);
      return rows;
    });
    return await storeRows(this.#session, fields, batches).catch((cause) => {
      throw cause instanceof BadRowError ? wrongArgument(`fromBag: ${cause.message}`, { cause }) : cause;
    });
  }

  /** Loads the staged pieces one at a time, because there may be thousands. */
  async #staged(destination: Destination, parts: readonly StagedFile[]): Promise<string> {
    const [session, storage] = [this.#session, new Storage(destination.sink.options)];
    const table = session.newName();
    for (const [i, url] of parts.map((part) => stagedUrl(destination, part)).entries()) {
      const [file, copy] = [await storage.stat(url), session.newPath()];
      if (file === undefined) throw lostPart(url);
      await writeFile(copy, storage.read(file));
      const [name = ""] = await session.attach([copy], "read_only");
      await session.script([
        `${i === 0 ? `create temp table ${table} as` : `insert into ${table}`} from ${name}.rows`,
      ]);
      await session.detach(name);
      rmSync(copy);
    }
    return `from ${table}`;
  }
}
