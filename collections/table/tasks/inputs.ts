/** Makes the inputs of a pass readable for DuckDB. */

import { writeFile } from "node:fs/promises";
import type { Pack, Piece as BagPiece, Skipped } from "../../common/tasks/contract.ts";
import { partsIn, pathOfPart, type RangeOf } from "../../common/tasks/parts.ts";
import { type Batch, chunksIn, fromBytes } from "../../common/tasks/pieces.ts";
import type { Destination, Split, StagedFile } from "../../formats/common/format.ts";
import type { Declared, Field } from "../../formats/common/parquet_columns.ts";
import { BadRowError } from "../../formats/common/writer.ts";
import { narrowed } from "../../formats/inference.ts";
import { lostPart, stagedUrl } from "../../formats/write.ts";
import { wrongArgument } from "../../../internal/errors.ts";
import { Storage } from "../../../storage/storage.ts";
import type { InputData, InputFormat, Piece, PieceNote, Schema } from "./common/contract.ts";
import { emptyQuery, POSITION } from "./common/sql_text.ts";
import { PieceFiles } from "./engine/pieces.ts";
import { storeRows } from "./engine/rows.ts";
import type { Session } from "./engine/session.ts";
import { checkUnchanged, parquetQueries } from "./files/parquet_files.ts";
import { type Counts, generalQuery, plainQuery } from "./files/text_files.ts";

/** The inputs of one attempt at a pass. */
export class Inputs {
  /** The bad and good rows so far, by pack. */
  readonly skipped: Record<string, Skipped[string]> = {};
  /** The columns of each input that has pieces. */
  readonly pieceSchemas: Schema[] = [];
  /** Whether DuckDB parses text, so that its error may be about a row of a file. */
  parsesText = false;
  readonly #session: Session;
  readonly #mayParseText: boolean;
  /** A split of each file that is read, by URL. */
  readonly #splits = new Map<string, Split>();

  constructor(session: Session, mayParseText: boolean) {
    this.#session = session;
    this.#mayParseText = mayParseText;
  }

  /** Returns the query that gives the rows of one input. */
  query(format: InputFormat, data: InputData): Promise<string> {
    switch (format.kind) {
      case "pieces":
        return this.#pieces((data as (Piece | RangeOf<Piece>)[]).map(partsIn));
      case "position":
        return Promise.resolve(`select ${data[0]} as ${POSITION}`);
      case "files":
        return this.#files(format.schema, data as Pack[]);
      case "bag":
        return this.#bag(format.fields, data as BagPiece[]);
      case "staged":
        return this.#staged(format.destination, format.schema, data as StagedFile[]);
    }
  }

  /** Throws if a file that DuckDB has read was changed since its listing. */
  async checkFiles(): Promise<void> {
    for (const split of this.#splits.values()) await checkUnchanged(split);
  }

  /** There must be at least one piece. All have the same columns. */
  async #pieces(pieces: readonly Piece[]): Promise<string> {
    const notes = pieces.map(({ note }) => note as PieceNote);
    for (const { skipped } of notes) Object.assign(this.skipped, skipped);
    const { schema } = notes[0] as PieceNote;
    this.pieceSchemas.push(schema);
    const paths = pieces.flatMap(({ parts }) => parts).filter(({ rows }) => rows > 0)
      .map((part) => pathOfPart(part, this.#session.newPath()));
    return (await PieceFiles.of(this.#session, schema)).read(paths);
  }

  async #files(schema: Schema, packs: readonly Pack[]): Promise<string> {
    const splits = packs.flatMap(({ splits }) => [...fromBytes(splits) as Set<Split>]); // each has one
    for (const split of splits) this.#splits.set(split.file.url, split);
    const isParquet = splits[0]?.format === "parquet";
    const queries = isParquet ? await parquetQueries(this.#session, splits, schema) : [];
    for (const [i, { id }] of isParquet ? [] : packs.entries()) {
      queries.push(
        await this.#text(id, narrowed(splits[i] as Split, schema.map(({ name }) => name)), schema),
      );
    }
    return queries.length > 0 ? queries.map((query) => `(${query})`).join(" union all ") : emptyQuery(schema);
  }

  async #text(id: string, split: Split, schema: Schema): Promise<string> {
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

  async #staged(destination: Destination, schema: Schema, parts: readonly StagedFile[]): Promise<string> {
    const storage = new Storage(destination.sink.options);
    const paths: string[] = [];
    for (const url of parts.map((part) => stagedUrl(destination, part))) {
      const [file, copy] = [await storage.stat(url), this.#session.newPath()];
      if (file === undefined) throw lostPart(url);
      await writeFile(copy, storage.read(file));
      paths.push(copy);
    }
    return (await PieceFiles.of(this.#session, schema)).read(paths);
  }
}
