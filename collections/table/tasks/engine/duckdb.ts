/** Loads DuckDB's binding, and declares the part of its API that Tables use. */

import { importOptional, installCommand } from "./optional_packages.ts";

/** The npm package. Workers exchange its files and aggregate states, so all need exactly this version. */
export const DUCKDB = { name: "@duckdb/node-api", version: "2.0.1-r.2" } as const;

/** The binding's exports. */
export interface DuckDb {
  version(): string;
  readonly DuckDBInstance: { create(path: string, settings: Record<string, string>): Promise<Instance> };
  readonly DuckDBDataChunk: { create(types: readonly Type[], rows: number): Chunk };
  readonly DuckDBScalarFunction: { create(definition: ScalarFunction): Disposable };
  readonly DuckDBTypeId: Readonly<Record<number, string>>;
  readonly ANY: Type;
  readonly BIGINT: Type;
  readonly BLOB: Type;
  readonly BOOLEAN: Type;
  readonly DOUBLE: Type;
  readonly HUGEINT: Type;
  readonly INTEGER: Type;
  readonly SQLNULL: Type;
  readonly TIMESTAMP: Type;
  readonly TIMESTAMP_NS: Type;
  readonly VARCHAR: Type;
  LIST(item: Type): Type;
  blobValue(bytes: Uint8Array): unknown;
  dateValue(days: number): unknown;
  decimalValue(units: bigint, width: number, scale: number): unknown;
  listValue(items: readonly unknown[]): unknown;
  structValue(entries: Readonly<Record<string, unknown>>): unknown;
  timeValue(micros: bigint): unknown;
  timeNSValue(nanos: bigint): unknown;
  timestampValue(micros: bigint): unknown;
  timestampNanosValue(nanos: bigint): unknown;
}

/** A database in memory. */
export interface Instance {
  connect(): Promise<Connection>;
  closeSync(): void;
}

/** A connection to an {@linkcode Instance}. */
export interface Connection {
  run(sql: string): Promise<Result>;
  stream(sql: string): Promise<Result>;
  prepare(sql: string): Promise<Statement>;
  createAppender(table: string, schema: string, catalog: string): Promise<Appender>;
  registerScalarFunction(definition: Disposable): void;
  interrupt(): void;
  closeSync(): void;
}

/** A prepared statement. Parameters count from 1. */
export interface Statement extends Disposable {
  readonly parameterCount: number;
  parameterName(index: number): string;
  bindValue(index: number, value: unknown, type: Type): void;
  run(): Promise<Result>;
}

/** The result of a statement. */
export interface Result extends Disposable, AsyncIterable<Chunk> {
  columnNames(): string[];
  columnTypes(): Type[];
  getRows(): Promise<unknown[][]>;
}

/** Adds rows to a table. */
export interface Appender extends Disposable {
  columnType(index: number): Type;
  appendDataChunk(chunk: Chunk): void;
  flushSync(): void;
}

/** Up to 2,048 rows. */
export interface Chunk {
  readonly rowCount: number;
  getColumnVector(index: number): Vector;
  setColumns(columns: readonly (readonly unknown[])[]): void;
}

/** One column of a {@linkcode Chunk}. */
export interface Vector {
  getItem(index: number): unknown;
  setItem(index: number, value: unknown): void;
  flush(): void;
}

/** A type. Those of lists, maps, structs and unions have the types of their parts. */
export interface Type {
  readonly typeId: number;
  readonly alias?: string;
  /** For a decimal: the number of its digits, and of those after the point. */
  readonly width: number;
  readonly scale: number;
  readonly keyType: Type;
  readonly valueType: Type;
  readonly entryNames: readonly string[];
  readonly entryTypes: readonly Type[];
  readonly memberTags: readonly string[];
  readonly memberTypes: readonly Type[];
}

/** A function that SQL can call. */
export interface ScalarFunction {
  readonly name: string;
  readonly returnType: Type;
  readonly parameterTypes: readonly Type[];
  readonly varArgsType: Type;
  /** Whether it also gets nulls. */
  readonly specialHandling: boolean;
  readonly volatile: boolean;
  mainFunction(info: unknown, input: Chunk, output: Vector): void;
}

let loaded: DuckDb | undefined;

/**
 * Returns the binding.
 *
 * @throws {Error} If this thread may not load native code, or the package is missing.
 */
export async function loadDuckDb(): Promise<DuckDb> {
  if (loaded !== undefined) return loaded;
  if (!isGranted({ name: "ffi" })) throw missingPermission("runs DuckDB, which is native code", "ffi");
  const binding = await importOptional<DuckDb>(DUCKDB, "A Table needs DuckDB");
  if (`v${DUCKDB.version}`.startsWith(`${binding.version()}-`)) return loaded = binding;
  throw new Error(
    `A Table can't use this worker's DuckDB ${binding.version()}. Run \`${installCommand(DUCKDB)}\` there`,
  );
}

/** Whether this thread has a permission. It never prompts. */
export function isGranted(permission: Deno.PermissionDescriptor): boolean {
  return Deno.permissions.querySync(permission).state === "granted";
}

/** Words an error as Deno does, so that the worker adds how to grant the permission to its tasks. */
export function missingPermission(need: string, name: "ffi" | "write"): Error {
  return new Error(`A Table ${need}. Requires ${name} access, run again with the --allow-${name} flag`);
}
