/**
 * The `feed` request. In Dask, the scheduler periodically runs pickled functions and sends their results.
 * This scheduler runs no Python, but recognizes Dask's own functions by name: progress bars and event
 * streams.
 */

import { isLongNumber } from "../../../internal/collections/string_map.ts";
import { DEPTH_MAX } from "../../msgpack/canonical_keys.ts";
import { isSafeStringKey } from "../../msgpack/containers.ts";
import { decodePickle, PyGlobal, PyObject, PyTuple } from "../../pickle/decode.ts";
import {
  checkKeys,
  isName,
  isRecord,
  type Key,
  MessageError,
  optionalSeconds,
  type RawMessage,
} from "../types/field_validators.ts";
import { keysFromWire } from "../types/keys.ts";

/** How a progress bar groups its tasks: by key prefix, or by the spans in which they were submitted. */
export type Grouping = "prefix" | "spans";

/** The data that a feed reports. */
export type FeedSource =
  /** Progress of some tasks and their dependencies. With `by: null`, there is one count for all of them. */
  | {
    readonly kind: "progress";
    readonly keys: readonly Key[];
    /** Whether to count tasks that had already finished. */
    readonly complete: boolean;
    readonly by: Grouping | null;
    /** Whether the feed goes on after a failure, until all of `keys` have ended. Default: false. */
    readonly toTheEnd?: boolean;
  }
  /** The task runs that finished since the last message. */
  | { readonly kind: "events" }
  /** Number of tasks by prefix and state. */
  | { readonly kind: "counts" }
  /** A feed that this scheduler does not support. */
  | { readonly kind: "refused"; readonly reason: string };

/** Any client → scheduler: requests periodic updates until the connection closes. */
export interface Feed {
  /** Operation name. */
  readonly op: "feed";
  /** The data to report. */
  readonly setup: FeedSource;
  /** Seconds between two messages. */
  readonly interval: number;
}

const PROGRESS = "distributed.diagnostics.progressbar";
/**
 * Maximum number of dict keys or set members in a pickle that are numbers or very long strings. A peer could
 * choose such values so that their hashes collide.
 */
const COLLIDING_MAX = 1000;
/**
 * Maximum total characters of the decoded task keys, per byte of their pickle. A pickle can refer to one
 * string many times, so it can expand greatly.
 */
const CHARACTERS_PER_BYTE = 128;
/**
 * When the size of task keys is checked against the limit, each tuple and each byte counts as this many
 * characters, because it takes about as long to process as they do.
 */
const PART_CHARACTERS = 32;

/**
 * Wraps a key that is a numeric string, such as `"20260101"`, to prevent hash flooding. A peer can predict
 * the hash of such a string, but not the hash of a wrapper object.
 */
class Digits {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** Reads a request. Throws {@linkcode MessageError}. */
export function parseFeed(message: RawMessage): Feed {
  const { setup } = message as { readonly setup?: unknown };
  return {
    op: "feed",
    setup: isRecord(setup)
      ? ownProgress(setup)
      : setup instanceof Uint8Array
      ? pickledSource(setup)
      : sourceOf(undefined, 0),
    interval: optionalSeconds(message, "interval") ?? 1,
  };
}

/**
 * Parses the form that this package's clients send: a plain map instead of a pickle
 * (`docs/internals/wire.md`).
 */
function ownProgress(setup: RawMessage): FeedSource {
  const keys = checkKeys({ op: "feed", ...setup }, "progress");
  return {
    kind: "progress",
    keys,
    complete: true,
    by: "prefix",
    ...setup["fail_fast"] === false && { toTheEnd: true },
  };
}

function pickledSource(pickle: Uint8Array): FeedSource {
  let colliding = 0;
  const setup = decodePickle(pickle, [], (key) => {
    if (typeof key === "string" && isLongNumber(key)) return new Digits(key);
    if (typeof key === "object" || isSafeStringKey(key) || ++colliding <= COLLIDING_MAX) return key;
    throw new MessageError(
      `Cannot handle "feed": its pickle has more than ${COLLIDING_MAX} keys that are numbers or very long strings`,
    );
  });
  return sourceOf(setup, CHARACTERS_PER_BYTE * pickle.length);
}

/** @param room Maximum total characters of all keys. */
function sourceOf(setup: unknown, room: number): FeedSource {
  if (setup instanceof PyGlobal) {
    if (setup.path === "distributed.diagnostics.eventstream.EventStream") return { kind: "events" };
    if (setup.path === "distributed.diagnostics.progress.AllProgress") return { kind: "counts" };
  }
  const { name, variables } = closureOf(setup);
  if (name === `${PROGRESS}.ProgressBar.listen.<locals>.setup`) return progressOf(variables, null, room);
  if (name === `${PROGRESS}.MultiProgressBar.listen.<locals>.setup`) {
    const by = groupingOf(variables.get("group_by"));
    return by === undefined
      ? refused(`can group a progress bar by "prefix" and "spans", not by a function`)
      : progressOf(variables, by, room);
  }
  return refused(`can feed Dask's own progress bars and event streams, and not ${name ?? "this function"}`);
}

function refused(what: string): FeedSource {
  return { kind: "refused", reason: `This scheduler runs no Python: it ${what}` };
}

/** Returns the name of a pickled function, and the variables that its closure captured. */
function closureOf(pickled: unknown): { name?: string; variables: ReadonlyMap<unknown, unknown> } {
  const none = { variables: new Map() };
  if (!(pickled instanceof PyObject && pickled.state instanceof PyTuple)) return none;
  const [code] = pickled.args;
  const [, slots] = pickled.state.items;
  if (!(code instanceof PyObject && slots instanceof Map)) return none;
  const [names, cells] = [code.args.at(-2), slots.get("__closure__")].map((tuple) =>
    tuple instanceof PyTuple ? tuple.items : []
  );
  const values = (cells ?? []).map((cell) => cell instanceof PyObject ? cell.args[0] : undefined);
  const [module, name]: unknown[] = [slots.get("__module__"), slots.get("__qualname__")];
  if (typeof module !== "string" || typeof name !== "string") return none;
  return {
    name: `${module}.${name}`,
    variables: new Map((names ?? []).flatMap((name, i) => isName(name) ? [[name, values[i]] as const] : [])),
  };
}

function progressOf(variables: ReadonlyMap<unknown, unknown>, by: Grouping | null, room: number): FeedSource {
  const given = variables.get("keys");
  const keys = given instanceof Set ? keysFromWire(plainKeys(given, room)) : undefined;
  if (keys === undefined) {
    throw new MessageError(`Cannot handle "feed": the progress bar has no valid set of task keys`);
  }
  return { kind: "progress", keys, complete: variables.get("complete") === true, by };
}

/**
 * Converts tuple keys to arrays. Throws if they expand to more than `room` characters: pickled tuples can
 * share their parts, and so can expand exponentially.
 */
function plainKeys(keys: ReadonlySet<unknown>, room: number): unknown[] {
  let left = room;
  const plain = (key: unknown, depth: number): unknown => {
    const bytes = key instanceof Uint8Array ? key.length : 0;
    left -= typeof key === "object" ? PART_CHARACTERS * (1 + bytes) : PART_CHARACTERS + String(key).length;
    if (left < 0 || depth > DEPTH_MAX) {
      throw new MessageError(
        `Cannot handle "feed": the task keys of the progress bar are too long or too deeply nested`,
      );
    }
    if (Array.isArray(key)) return undefined; // a list is not a valid key
    return key instanceof PyTuple ? key.items.map((item) => plain(item, depth + 1)) : key;
  };
  return Array.from(keys, (key) => plain(key instanceof Digits ? key.text : key, 0));
}

function groupingOf(given: unknown): Grouping | undefined {
  if (given === "spans" || given === "prefix") return given;
  return given instanceof PyGlobal && given.path === "dask.utils.key_split" ? "prefix" : undefined;
}
