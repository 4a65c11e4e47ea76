/**
 * What the rows of targets get, and how they share measurements.
 *
 * @module
 */

import { type Certificates, type Protocol, PROTOCOLS } from "../clusters.ts";
import type { Line } from "./judge.ts";

/** The circumstances of a run. */
export interface Setting {
  /** Whether sizes are tiny, only to see that all works. */
  readonly isQuick: boolean;
  /** Of how many measurements a median is taken. */
  readonly rounds: number;
  /** Names of the rows that are measured. */
  readonly wanted: ReadonlySet<string>;
  /** Whether other tables of the page are written, if the run has their numbers. */
  readonly writes: boolean;
  /** Whether the numbers that these tables need beyond the targets are measured, too. */
  readonly fillsTables: boolean;
  /** Python interpreter with `distributed`. */
  readonly python: string;
  /** Certificates of the roles. */
  readonly certificates: Certificates;
  /** Load of the machine before the run. */
  readonly loadBefore: number;
}

/** Measures a row. */
export type Row = () => Promise<Line[]>;

/** Rows by name, in the order of the table. */
export type Rows = Readonly<Record<string, Row>>;

/**
 * Returns rows that share clusters or measurements. It starts nothing before a row is called.
 * `stack` is disposed after its last row.
 */
export type Family = (setting: Setting, stack: AsyncDisposableStack) => Rows;

/** Returns a function that measures at its first call, and has the same answer for later ones. */
export function once<T>(measure: () => Promise<T>): () => Promise<T> {
  let measured: Promise<T> | undefined;
  return () => measured ??= measure();
}

/** Measures over both schemes in turn. Returns the measurements of all rounds. */
export async function overBoth<T>(
  rounds: number,
  measure: (protocol: Protocol) => Promise<T>,
): Promise<Record<Protocol, T[]>> {
  const all: Record<Protocol, T[]> = { tls: [], tcp: [] };
  for (let round = 0; round < rounds; round++) {
    for (const protocol of PROTOCOLS) all[protocol].push(await measure(protocol));
  }
  return all;
}
