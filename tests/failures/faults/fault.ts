/**
 * The type of a known fault: a bug found in real use, with its regression tests. Each kind of fault has a
 * file.
 */

/** A fault, and what guards against its kind. */
export interface Fault {
  /** What went wrong, in one sentence. */
  readonly what: string;
  /** Tests that fail if it comes back: the file, and the name of the test or of its step. */
  readonly tests: readonly (readonly [file: string, name: string])[];
}

/** Faults by number. */
export type Faults = Readonly<Record<string, Fault>>;
