/** The formats of the files that `dask sql` reads and writes, and their endings. */

/** The names of the formats. */
export const FORMATS = ["parquet", "csv", "ndjson"] as const;

/** The name of a format. */
export type Format = typeof FORMATS[number];

/** What the ending of a path says about its files. */
export interface Ending {
  readonly format: Format;
  readonly delimiter?: string;
  readonly compression?: "gzip" | "zstd";
}

const ENDINGS: ReadonlyMap<string, Ending> = new Map([
  ["parquet", { format: "parquet" }],
  ["csv", { format: "csv" }],
  ["tsv", { format: "csv", delimiter: "\t" }],
  ["ndjson", { format: "ndjson" }],
  ["jsonl", { format: "ndjson" }],
]);

/** Returns undefined if a path, glob or URL has no known ending. */
export function endingOf(path: string): Ending | undefined {
  const name = /^https?:/i.test(path) ? path.replace(/[?#].*/s, "") : path;
  const [, extension = "", compressed] = /\.(\w+?)(?:\.(gz|zst))?$/.exec(name.toLowerCase()) ?? [];
  const ending = ENDINGS.get(extension);
  if (ending === undefined || compressed === undefined) return ending;
  return { ...ending, compression: compressed === "gz" ? "gzip" : "zstd" };
}
