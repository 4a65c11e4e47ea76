/**
 * How a function uses its inputs, as declared in its body (`docs/internals/wire.md`). This decides whether
 * its tasks need their own copies of the inputs.
 */

/** The levels of {@linkcode Sharing}. Each includes the ones before it. */
const LEVELS = ["none", "values", "memory"] as const;

/**
 * What tasks can safely share, according to the static analysis in
 * `analysis/functions/sharing_allow_list.ts`.
 *
 * - `"none"`: each task needs its own copy of each input.
 * - `"values"`: tasks of one thread may get the same decoded input.
 * - `"memory"`: its typed arrays may also be views of the stored result.
 */
export type Sharing = typeof LEVELS[number];

/** How a function uses its inputs. */
export interface InputUse {
  /** The level of sharing that analysis of the function's source proves safe. */
  readonly sharing: Sharing;
  /** Whether the user marked the function with `readOnly`. This claim is not verified. */
  readonly isReadOnly: boolean;
}

/** The conservative default, for a function about which nothing is known. */
export const UNKNOWN_USE: InputUse = { sharing: "none", isReadOnly: false };

/** Reads from a function body how the function uses its inputs. */
export function inputUseOf(body: Readonly<Record<string, unknown>>): InputUse {
  return {
    sharing: LEVELS.find((level) => level === body["shares"]) ?? "none",
    isReadOnly: body["read_only"] === true,
  };
}

/**
 * Returns how a fused chain of functions uses its inputs. Any step may pass an input on to the next, so the
 * chain allows only as much sharing as its most restrictive step.
 */
export function useOfChain(steps: readonly InputUse[]): InputUse {
  return {
    sharing: LEVELS.find((level) => steps.some(({ sharing }) => sharing === level)) ?? "none",
    isReadOnly: steps.every(({ isReadOnly }) => isReadOnly),
  };
}

/**
 * Whether a task whose function uses its inputs in this way may get the same input object as another task.
 */
export function sharesValues({ sharing, isReadOnly }: InputUse): boolean {
  return isReadOnly || sharing !== "none";
}
