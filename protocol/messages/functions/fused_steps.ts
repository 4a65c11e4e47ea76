/**
 * Encodes the steps of a fused task (`docs/internals/wire.md`). Such a task has two arguments: the argument
 * list of its first step, and all further steps as one base64 string. Raw bytes would prevent the arguments
 * from being encoded as plain data or in the columnar format.
 */

import { decodeMsgpack, encodeMsgpack } from "../../msgpack/msgpack.ts";

/** A step of a fused task, which takes the result of the previous step. */
export type FusedStep = readonly [
  /** Index of the step's function in the `bodies` of the fused function. */
  fn: number,
  /**
   * The step's serialized arguments, in the encoding of inline values (`payload_kinds.ts`) but of any size.
   */
  args: Uint8Array,
  /** Paths to the positions in the arguments where the previous result goes. */
  places: readonly (readonly (string | number)[])[],
];

/** Encodes steps as a string. */
export function encodeSteps(steps: readonly FusedStep[]): string {
  // The empty string means nothing, but it is hashed into keys under which caches have stored results.
  return encodeMsgpack([steps, ""]).toBase64();
}

/** Decodes the output of {@linkcode encodeSteps}. Throws a `TypeError` for any other argument. */
export function decodeSteps(argument: unknown): readonly FusedStep[] {
  const fields = typeof argument === "string" ? decodeMsgpack(Uint8Array.fromBase64(argument)) : undefined;
  const steps: unknown = Array.isArray(fields) ? fields[0] : undefined;
  if (Array.isArray(steps) && steps.every(isStep)) return steps;
  throw new TypeError("Cannot run a fused task: its second argument is not a list of steps");
}

function isStep(step: unknown): step is FusedStep {
  return Array.isArray(step) && typeof step[0] === "number" && step[1] instanceof Uint8Array &&
    Array.isArray(step[2]) && step[2].every(Array.isArray);
}
