/** Profiles: call trees with the number of samples in which each call was seen (`distributed/profile.py`). */

import { isName, isNumber, type RawMessage } from "../types/field_validators.ts";

/** A node of a call tree: a call and its callees. */
export interface Profile {
  /** Number of samples, of 10 ms each. */
  readonly count: number;
  /** Name that is unique among its siblings. */
  readonly identifier: string;
  /** Source location of the call. */
  readonly description: {
    readonly filename: string;
    readonly name: string;
    readonly line_number: number;
    readonly line: string;
  };
  /** The callees, by their identifiers. */
  readonly children: Readonly<Record<string, Profile>>;
}

/** The filter of a profile request. */
export interface Profiled {
  /** Start of the time range, in seconds since the epoch; null for no limit. */
  readonly start: number | null;
  /** End of the time range, in seconds since the epoch; null for no limit. */
  readonly stop: number | null;
  /** Key prefix of the tasks to include; null for all. */
  readonly key: string | null;
}

/** Parses the filter of a profile request. */
export function profiled(message: RawMessage): Profiled {
  const time = (field: string) => isNumber(message[field]) ? message[field] : null;
  return {
    start: time("start"),
    stop: time("stop"),
    key: isName(message["key"]) ? message["key"] : null,
  };
}

/** A profile without samples. */
export const NO_PROFILE: Profile = {
  count: 0,
  children: {},
  identifier: "root",
  description: { filename: "", name: "", line_number: 0, line: "" },
};

/** Merges call trees (`distributed/profile.py`, `merge`). */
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
