/**
 * Unguessable ids and random numbers, given from outside: a simulation makes them from its seed.
 *
 * @module
 */

import { Buffer } from "node:buffer";

/** A source of ids and of randomness. */
export interface Ids {
  /** A new UUID. */
  uuid(): string;
  /** 32 random hexadecimal digits, for a unique key. */
  token(): string;
  /** From 0 to less than 1: for pauses and choices, not for secrets. */
  random(): number;
}

/** Number of hexadecimal digits of a token, as in Dask. */
export const TOKEN_LENGTH = 32;
/** Tokens that are made in one go. One by one they took a sixth of the time to submit a task. */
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

/** The real one. */
export const systemIds: Ids = {
  uuid: () => crypto.randomUUID(),
  token,
  random: () => Math.random(),
};
