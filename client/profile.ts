/**
 * Where the time of tasks went, as programs get it.
 *
 * @module
 */

import type { Profile as WireProfile } from "../protocol/messages/types/profile.ts";

/** A call, and the calls below it. */
export interface Profile {
  /** Number of samples, of 10 ms each. */
  readonly count: number;
  /** Name that is unique among its siblings. */
  readonly identifier: string;
  /** Where it is. */
  readonly description: {
    /** File, or its URL. */
    readonly filename: string;
    /** Name of the function. */
    readonly name: string;
    /** Line in the file; 0 if it is unknown. */
    readonly lineNumber: number;
    /** Text of that line, if it is known. */
    readonly line: string;
  };
  /** Calls below it, by their identifiers. */
  readonly children: Readonly<Record<string, Profile>>;
}

/** Returns a profile with the names of fields that programs use. */
export function profileFrom({ count, identifier, description, children }: WireProfile): Profile {
  const { line_number: lineNumber, filename, name, line } = description;
  const below: Record<string, Profile> = Object.create(null);
  for (const [key, child] of Object.entries(children)) below[key] = profileFrom(child);
  return { count, identifier, description: { filename, name, lineNumber, line }, children: below };
}
