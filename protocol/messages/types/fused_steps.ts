/**
 * The steps of a fused task (`docs/wire.md`). It has two arguments: the list of those of its first step, and
 * all further steps as one text. Bytes would keep these arguments from being plain data, or going by columns.
 *
 * @module
 */

import { fromBase64, toBase64 } from "../../../internal/bytes.ts";
import { decodeMsgpack, encodeMsgpack } from "../../msgpack/msgpack.ts";

/** A step that takes the result of the one before it. */
export type FusedStep = readonly [
  /** Index among the `bodies` of the task's function. */
  fn: number,
  /** Its arguments, as an inline value of any size. */
  args: Uint8Array,
  /** Paths to the places of that result in them. */
  places: readonly (readonly (string | number)[])[],
];

/** @param token Tells impure chains apart: it only counts for the key. */
export function encodeSteps(steps: readonly FusedStep[], token: string): string {
  return toBase64(encodeMsgpack([steps, token]));
}

/** @throws {TypeError} If the argument is something else. */
export function decodeSteps(argument: unknown): readonly FusedStep[] {
  const fields = typeof argument === "string" ? decodeMsgpack(fromBase64(argument)) : undefined;
  const steps: unknown = Array.isArray(fields) ? fields[0] : undefined;
  if (Array.isArray(steps) && steps.every(isStep)) return steps;
  throw new TypeError("Cannot run a fused task: its second argument is no list of steps");
}

function isStep(step: unknown): step is FusedStep {
  return Array.isArray(step) && typeof step[0] === "number" && step[1] instanceof Uint8Array &&
    Array.isArray(step[2]) && step[2].every(Array.isArray);
}
