/**
 * Validators for user-supplied keys, names, resources and annotations that are sent in messages. They run
 * where the user supplies a value, so that no peer has to reject it.
 */

import { listOf, text, type Validator, whole } from "../../../internal/options/validators.ts";
import { MARK } from "../../msgpack/canonical_keys.ts";
import { isMarker } from "../../msgpack/plain_data.ts";
import { KEY_MAX } from "./keys.ts";

/** Maximum length of the name of a client or worker, which is part of ids and of log lines. */
const NAME_MAX = 200;
/** Maximum length of a worker's address, name or host. An unnamed worker uses its address as its name. */
const PLACE_MAX = 1000;
/** Maximum number of workers that one option can name. */
const PLACES_MAX = 10_000;

/** Validates a new task key. A leading control character is reserved for Python's non-string keys. */
export const KEY: Validator = keyKind(KEY_MAX);

/** Validates a key in a query, which may also be the canonical form of a non-string Python key. */
export const ANY_KEY: Validator = text(1, KEY_MAX);

/** Returns a validator for keys of at most `most` characters. */
export function keyKind(most: number): Validator {
  const { wanted, accepts } = text(1, most);
  return {
    wanted: `${wanted} that does not start with a control character`,
    accepts: (value) => accepts(value) && !/^\p{Cc}/u.test(value as string),
  };
}

/** Validates the name of a client or worker. */
export const NAME: Validator = text(1, NAME_MAX);

/** Validates a human-readable reason. */
export const REASON: Validator = text(0, KEY_MAX);

/** Validates the address, name or host of a worker. */
export const PLACE: Validator = text(1, PLACE_MAX);

/** Validates the address of a scheduler. */
export const SCHEDULER: Validator = {
  ...PLACE,
  wanted: `the scheduler's address, such as "tls://10.0.0.5:8786"`,
};

/** Validates a non-empty list of workers to choose from. */
export const PLACES: Validator = listOf("addresses, names or hosts", PLACE, 1, PLACES_MAX);

/** Validates a list of workers to act on, which may be empty. */
export const ANY_PLACES: Validator = listOf("addresses or names", PLACE, 0, PLACES_MAX);

/** Maximum number of distinct abstract resources of a worker or a task. */
const RESOURCES_MAX = 100;

const AMOUNT: Validator = {
  wanted: "a number from 0 up",
  accepts: (value) => Number.isFinite(value) && value as number >= 0,
};

/** Validates amounts of abstract resources by name, such as `{ GPU: 2 }`. */
export const RESOURCES: Validator = {
  wanted: `an object of at most ${RESOURCES_MAX} names with numbers from 0 up, such as { GPU: 2 }`,
  accepts: isResources,
  parts: AMOUNT,
  fault: (value) => {
    const names = isPlainRecord(value) ? Object.keys(value) : [];
    if (names.length > RESOURCES_MAX) return `an object with ${names.length} names`;
    const odd = names.find((name) => !NAME.accepts(name));
    return odd === undefined
      ? undefined
      : `an object with a name of ${odd.length} characters: each name must be ${NAME.wanted}`;
  },
};

/** Whether `value` has amounts of abstract resources by name. */
export function isResources(value: unknown): value is Readonly<Record<string, number>> {
  if (!isPlainRecord(value)) return false;
  const amounts = Object.entries(value);
  return amounts.length <= RESOURCES_MAX &&
    amounts.every(([name, amount]) => NAME.accepts(name) && AMOUNT.accepts(amount));
}

/** Relative tolerance for rounding errors in resources, so that ten tasks that need 0.1 fit into 1. */
export const RESOURCE_ROUNDING = 1e-9;

/** Reserved annotation names, which schedulers and workers interpret. */
const RESERVED_ANNOTATIONS: readonly string[] = [
  "priority",
  "workers",
  "allow_other_workers",
  "retries",
  "retry_policy",
  "rerun",
  "resources",
  "actor",
  "timeout",
  "permissions",
];
/** Maximum length of user-defined annotations as JSON, because they are sent with each task. */
const ANNOTATIONS_MAX = 10_000;

/** Validates user-defined annotations. */
export const OWN_ANNOTATIONS: Validator = {
  wanted: `an object that JSON can hold, of at most ${ANNOTATIONS_MAX} characters, without the names ${
    RESERVED_ANNOTATIONS.join(", ")
  }, which are reserved`,
  accepts: (value) =>
    isPlainRecord(value) && !RESERVED_ANNOTATIONS.some((name) => Object.hasOwn(value, name)) &&
    isJson(value, 0) &&
    JSON.stringify(value).length <= ANNOTATIONS_MAX,
  fault: (value) => {
    if (!isPlainRecord(value)) return undefined;
    const meant = RESERVED_ANNOTATIONS.find((name) => Object.hasOwn(value, name));
    if (meant !== undefined) return `an object with the reserved name ${JSON.stringify(meant)}`;
    return isJson(value, 0)
      ? `an object whose JSON has ${JSON.stringify(value).length} characters`
      : "an object that is nested too deeply, has a value that JSON can't represent, " +
        "has a string that starts with U+0001, or has a name like __Set__";
  },
};

/** Maximum nesting of user-defined annotations. */
const DEPTH_MAX = 20;

function isJson(value: unknown, depth: number): boolean {
  if (value === null || typeof value === "boolean" || Number.isFinite(value)) return true;
  if (typeof value === "string") return value.isWellFormed() && !value.startsWith(MARK);
  if (depth === DEPTH_MAX) return false;
  if (Array.isArray(value)) return Array.from(value).every((item) => isJson(item, depth + 1));
  return isPlainRecord(value) &&
    Object.entries(value).every(([name, item]) =>
      !isMarker(name) && isJson(name, 0) && isJson(item, depth + 1)
    );
}

function isPlainRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Validates a number of workers. */
export const WORKER_COUNT: Validator = whole(0, 2 ** 32);
