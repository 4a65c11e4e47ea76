/** The public type of `Client.profile`, and its conversion from the wire format. */

import type { Profile as WireProfile } from "../protocol/messages/monitoring/profile.ts";

/** A node of a profile's call tree. */
export interface Profile {
  /** Number of samples, of 10 ms each. */
  readonly count: number;
  /** An identifier that is unique among the node's siblings. */
  readonly identifier: string;
  /** The source location of the call. */
  readonly description: {
    /** Path or URL of the file. */
    readonly filename: string;
    /** Name of the function. */
    readonly name: string;
    /** Line in the file; 0 if it is unknown. */
    readonly lineNumber: number;
    /** Source of that line, if it is known. */
    readonly line: string;
  };
  /** The callees, by their identifiers. */
  readonly children: Readonly<Record<string, Profile>>;
}

/** Converts a profile from Dask's field names to the public ones. */
export function profileFrom({ count, identifier, description, children }: WireProfile): Profile {
  const { line_number: lineNumber, filename, name, line } = description;
  const below: Record<string, Profile> = Object.create(null);
  for (const [key, child] of Object.entries(children)) below[key] = profileFrom(child);
  return { count, identifier, description: { filename, name, lineNumber, line }, children: below };
}
