/**
 * Gives a task the DuckDB of its thread, and a temporary folder. Tasks take turns, so that each has the
 * thread's share of the worker: one core, and a part of its memory.
 */

import { existsSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { absolutePath } from "../../../../internal/absolute_path.ts";
import { DistributedError, messageOf } from "../../../../internal/errors.ts";
import { bytesText } from "../../../../internal/units.ts";
import { doesNotFit } from "../../../../runtime/memory/does_not_fit.ts";
import { taskMemory } from "../../../../runtime/memory/task_memory.ts";
import { currentTask } from "../../../../worker/executor/current_task.ts";
import { DiskFullError, diskFullFrom } from "../../../../protocol/messages/types/disk_full.ts";
import {
  makeWorkFolder,
  removeStaleDirectories,
  type WorkFolder,
} from "../../../../runtime/memory/scratch_directory.ts";
import { taskFiles } from "../../../../runtime/memory/task_files.ts";
import type { Schema, Values } from "../common/contract.ts";
import { literal, RESERVED } from "../common/sql_text.ts";
import {
  type Chunk,
  type Connection,
  type DuckDb,
  type Instance,
  isGranted,
  loadDuckDb,
  missingPermission,
  type Result,
  type ScalarFunction,
  type Type,
  type Vector,
} from "./duckdb.ts";
import { Memo } from "./memo.ts";
import { parameterOf } from "./to_duckdb.ts";

/** An interruption is lost if the query has not begun, so it is repeated at this interval. */
const INTERRUPT_MS = 20;

/** The settings of each database, besides its limits. */
export const SETTINGS: Readonly<Record<string, string>> = {
  threads: "1",
  // For I/O; the default is four per core of the machine. With none, a recursive query of Parquet hangs.
  async_threads: "1",
  // It lets a reader parse a column as the type of a later cast, so that `2.5::integer` is rounded as text.
  disabled_optimizers: "type_pushdown",
  autoinstall_known_extensions: "false",
  autoload_known_extensions: "false",
  // Temporary files are read once, and a cache would hide a change of the user's.
  enable_external_file_cache: "false",
  fsync_mode: "none", // it writes only temporary files
  variant_minimum_shredding_size: "-1", // a shredded variant loses the order of its keys
  // The worker measures the memory of its process, so freed memory must return to the system.
  allocator_flush_threshold: "16MiB",
  allocator_bulk_deallocation_flush_threshold: "16MiB",
};

/** Otherwise each machine would use its own time zone. These can't be given when a database is opened. */
const IN_UTC = ["set global TimeZone = 'UTC'", "set global Calendar = 'gregorian'"];

/** DuckDB has refused a statement, or failed in it. */
export class QueryError extends DistributedError {
  constructor(message: string, options?: ErrorOptions) {
    super("QUERY_FAILED", message, options);
  }
}

/** The database that the thread's next task can use. Opening one takes about 20 ms. */
let idle: Instance | undefined;
/** The names of the functions that each database has. */
const defined = new WeakMap<Instance, Set<string>>();
/** The binding's form of recent lists of types. */
const knownTypes = new Memo<readonly Type[]>(256);
/** Settles when the tasks that came before have ended. */
let turn: Promise<unknown> = Promise.resolve();

/** Calls `use` when it is this task's turn. Afterwards, nothing of its session remains. */
export function withSession<T>(values: Values, use: (session: Session) => Promise<T>): Promise<T> {
  const { signal } = currentTask();
  const outcome = turn.then(() => runSession(values, signal, use));
  turn = outcome.then(() => {}, () => {});
  return outcome;
}

async function runSession<T>(
  values: Values,
  signal: AbortSignal,
  use: (session: Session) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const duckdb = await loadDuckDb();
  const { bytes, diskBytes } = taskMemory.nativeShare();
  using folder = await newFolder().catch((error) => {
    throw diskFullFrom(error, currentTask().worker) ?? error;
  });
  const isNew = idle === undefined;
  const instance = idle ?? await duckdb.DuckDBInstance.create(":memory:", settingsFor(bytes, diskBytes));
  idle = undefined;
  const connection = await instance.connect();
  const session = new Session({ duckdb, instance, connection, folder: folder.path, values, signal });
  let interrupts: ReturnType<typeof setInterval> | undefined;
  const interrupt = () => void (interrupts = setInterval(() => connection.interrupt(), INTERRUPT_MS));
  signal.addEventListener("abort", interrupt);
  try {
    const spill = join(folder.path, "spill");
    await session.script([`set global temp_directory = ${literal(spill)}`, ...isNew ? IN_UTC : []]);
    const result = await use(session);
    // Once it has spilled, a database can't change its temporary folder.
    if (!existsSync(spill)) idle = instance;
    return result;
  } catch (error) {
    // An error that names only other paths is about an output, which no other worker could write either.
    const isLocal = messageOf(error).includes(folder.path) || !/[/\\]/.test(messageOf(error));
    throw (isLocal ? diskFullFrom(error, currentTask().worker) : undefined) ?? error;
  } finally {
    signal.removeEventListener("abort", interrupt);
    clearInterval(interrupts);
    connection.closeSync();
    if (idle === undefined) instance.closeSync();
  }
}

function settingsFor(bytes: number, diskBytes: number | undefined): Record<string, string> {
  const disk: Record<string, string> = diskBytes === undefined
    ? {}
    : { max_temp_directory_size: `${Math.floor(diskBytes)}B` };
  return { ...SETTINGS, memory_limit: `${Math.floor(bytes)}B`, ...disk };
}

let systemDirectory: string | undefined;

/** Makes a folder in that of the task, or else in the system's temporary directory. */
async function newFolder(): Promise<WorkFolder> {
  const own = taskFiles.folder();
  if (own !== undefined) {
    const path = Deno.makeTempDirSync({ dir: own });
    return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) };
  }
  if (!isGranted({ name: "write" })) {
    throw missingPermission("needs a temporary folder, such as the worker's --local-directory", "write");
  }
  if (systemDirectory === undefined) {
    const probe = Deno.makeTempDirSync(); // `os.tmpdir` would need another permission
    Deno.removeSync(probe);
    systemDirectory = dirname(absolutePath(probe));
  }
  // A thread that was ended in a query has left its folder behind.
  if (idle === undefined) await removeStaleDirectories(systemDirectory);
  return makeWorkFolder(systemDirectory);
}

/** A closure that a method made would keep its session for as long as the database lives. */
function withoutInfo(compute: (input: Chunk, output: Vector) => void): ScalarFunction["mainFunction"] {
  return (_, input, output) => compute(input, output);
}

interface Parts {
  readonly duckdb: DuckDb;
  readonly instance: Instance;
  readonly connection: Connection;
  readonly folder: string;
  readonly values: Values;
  readonly signal: AbortSignal;
}

/** One task's use of DuckDB. Its methods throw a {@linkcode QueryError}, or the reason of a cancellation. */
export class Session {
  readonly duckdb: DuckDb;
  readonly connection: Connection;
  readonly #instance: Instance;
  readonly #folder: string;
  readonly #values: Values;
  readonly #signal: AbortSignal;
  #names = 0;

  constructor({ duckdb, instance, connection, folder, values, signal }: Parts) {
    this.duckdb = duckdb;
    this.#instance = instance;
    this.connection = connection;
    this.#folder = folder;
    this.#values = values;
    this.#signal = signal;
  }

  /** Returns a new name for a table. */
  newName(): string {
    return `${RESERVED}table_${this.#names++}`;
  }

  /** Returns a new path in the task's folder. */
  newPath(): string {
    return join(this.#folder, `file_${this.#names++}`);
  }

  /** Runs one statement, which may have parameters, and returns its rows as the binding's values. */
  async rows(sql: string): Promise<unknown[][]> {
    using result = await this.#run(sql);
    return await result.getRows();
  }

  /** Runs statements that have no parameters. */
  async script(statements: readonly string[]): Promise<void> {
    if (statements.length === 0) return;
    using _ = await this.#explained(() => this.connection.run(statements.join(";\n")));
  }

  /** Returns the columns of a query, without running it. */
  async describe(query: string): Promise<Schema> {
    return (await this.rows(`describe ${query}`)).map(([name, type]) => ({
      name: `${name}`,
      type: `${type}`,
    }));
  }

  /** Returns the binding's form of some SQL types. */
  async typesOf(types: readonly string[]): Promise<readonly Type[]> {
    if (types.length === 0) return [];
    const query = `select ${types.map((type) => `null::${type}`).join(", ")}`;
    return await knownTypes.get(query, () => this.typesOfQuery(query));
  }

  /** Returns the binding's form of the types of a query's columns. */
  async typesOfQuery(query: string): Promise<Type[]> {
    return (await this.columnsOfQuery(query)).types;
  }

  /** Like {@linkcode Session.typesOfQuery}, with the names of the columns. */
  async columnsOfQuery(query: string): Promise<{ names: string[]; types: Type[] }> {
    using result = await this.#run(`${query} limit 0`);
    return { names: result.columnNames(), types: result.columnTypes() };
  }

  /**
   * Lets SQL call a function with these and any further arguments, also with nulls. A function can't be
   * removed from a database, so it outlives the session, and the first definition of a name counts.
   */
  async define(
    name: string,
    parameters: readonly string[],
    result: string,
    compute: (input: Chunk, output: Vector) => void,
  ): Promise<void> {
    const names = defined.get(this.#instance) ?? new Set<string>();
    if (names.has(name)) return;
    const [returnType, ...parameterTypes] = await this.typesOf([result, ...parameters]);
    using definition = this.duckdb.DuckDBScalarFunction.create({
      name,
      returnType: returnType as Type,
      parameterTypes,
      varArgsType: this.duckdb.ANY,
      specialHandling: true,
      volatile: true, // so that it is called once for each row
      mainFunction: withoutInfo(compute),
    });
    this.connection.registerScalarFunction(definition);
    defined.set(this.#instance, names.add(name));
  }

  #run(sql: string): Promise<Result> {
    return this.#explained(async () => {
      if (!sql.includes(`$${RESERVED}`)) return await this.connection.run(sql);
      using statement = await this.connection.prepare(sql);
      for (let index = 1; index <= statement.parameterCount; index++) {
        const { value, type } = parameterOf(this.duckdb, this.#values[statement.parameterName(index)]);
        statement.bindValue(index, value, type);
      }
      return await statement.run();
    });
  }

  async #explained<T>(call: () => Promise<T>): Promise<T> {
    this.#signal.throwIfAborted();
    try {
      return await call();
    } catch (cause) {
      this.#signal.throwIfAborted();
      // The rest quotes the generated query, or suggests settings that users don't have.
      const [message = ""] = messageOf(cause).split(/\s*\n(?:LINE \d+:|Possible solutions:)/, 1);
      if (!message.startsWith("Out of Memory Error")) throw new QueryError(message, { cause });
      const { bytes, limit, diskBytes } = taskMemory.nativeShare();
      if (diskBytes !== undefined && message.includes("max_temp_directory_size")) {
        const reason = `DuckDB needs more than the ${
          bytesText(diskBytes)
        } of max-spill that each thread gets`;
        throw new DiskFullError(currentTask().worker, reason, { cause });
      }
      const need = `DuckDB gets ${bytesText(bytes)} in each thread, and says "${message}"`;
      throw doesNotFit("One partition or group of a Table", need, limit);
    }
  }
}
