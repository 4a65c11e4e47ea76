/** An injectable source of unguessable ids and random numbers. A simulation derives them from its seed. */

import { Buffer } from "node:buffer";

/** A source of ids and of randomness. */
export interface Ids {
  /** A new UUID. */
  uuid(): string;
  /** 32 random hexadecimal digits, for a unique key. */
  token(): string;
  /** A number in [0, 1), for jitter and random choices. Not for secrets. */
  random(): number;
}

/** Number of hexadecimal digits of a token, as in Dask. */
export const TOKEN_LENGTH = 32;
/**
 * Number of tokens generated at once. Generating tokens one by one would take a sixth of the time needed to
 * submit a task.
 */
const TOKENS_AT_ONCE = 64;

let digits = "";
let used = 0;

function token(): string { // hot: per task
  if (used === digits.length) {
    digits = crypto.getRandomValues(Buffer.alloc(TOKENS_AT_ONCE * TOKEN_LENGTH / 2)).toString("hex");
    used = 0;
  }
  return digits.slice(used, used += TOKEN_LENGTH);
}

/** Ids from the system's random number generator. */
export const systemIds: Ids = {
  uuid: () => crypto.randomUUID(),
  token,
  random: () => Math.random(),
};
