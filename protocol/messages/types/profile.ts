/**
 * Trees of calls, with the number of samples in which each was seen (`distributed/profile.py`).
 *
 * @module
 */

import { isName, isNumber, type RawMessage } from "./common.ts";

/** A call, and the calls below it. */
export interface Profile {
  /** Number of samples, of 10 ms each. */
  readonly count: number;
  /** Name that is unique among its siblings. */
  readonly identifier: string;
  /** Where it is. */
  readonly description: {
    readonly filename: string;
    readonly name: string;
    readonly line_number: number;
    readonly line: string;
  };
  /** Calls below it, by their identifiers. */
  readonly children: Readonly<Record<string, Profile>>;
}

/** What of a profile is asked for. */
export interface Profiled {
  /** Seconds since the epoch; null for no limit. */
  readonly start: number | null;
  /** Seconds since the epoch; null for no limit. */
  readonly stop: number | null;
  /** Name of a function, with which the keys of its tasks begin; null for all. */
  readonly key: string | null;
}

/** Reads the fields of a question for a profile. */
export function profiled(message: RawMessage): Profiled {
  const time = (field: string) => isNumber(message[field]) ? message[field] : null;
  return {
    start: time("start"),
    stop: time("stop"),
    key: isName(message["key"]) ? message["key"] : null,
  };
}

/** Nothing was seen. */
export const NO_PROFILE: Profile = {
  count: 0,
  children: {},
  identifier: "root",
  description: { filename: "", name: "", line_number: 0, line: "" },
};

/** Joins trees of calls (`distributed/profile.py`, `merge`). */
export function mergeProfiles(profiles: readonly Profile[]): Profile {
  const [first] = profiles;
  if (first === undefined) return NO_PROFILE;
  const children = Map.groupBy(profiles.flatMap((one) => Object.entries(one.children)), ([name]) => name);
  return {
    description: first.description,
    identifier: first.identifier,
    count: profiles.reduce((sum, { count }) => sum + count, 0),
    children: Object.fromEntries(
      Array.from(children, ([name, same]) => [name, mergeProfiles(same.map(([, child]) => child))]),
    ),
  };
}
