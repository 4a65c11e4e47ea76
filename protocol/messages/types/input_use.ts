/**
 * What the body of a function (`docs/wire.md`) says about the use of its inputs. That decides whether its
 * tasks need copies.
 *
 * @module
 */

/** The levels of {@linkcode Sharing}. Each includes the ones before it. */
const LEVELS = ["none", "values", "memory"] as const;

/**
 * What a function can share without noticing it, as `internal/syntax/plain_reads.ts` finds in its source.
 *
 * - `"none"`: each task needs its own copy of each input.
 * - `"values"`: tasks of one thread may get the same decoded input.
 * - `"memory"`: its typed arrays may also be views of the stored result.
 */
export type Sharing = typeof LEVELS[number];

/** How a function uses its inputs. */
export interface InputUse {
  /** What its source proves. */
  readonly sharing: Sharing;
  /** Whether the program has marked it with `readOnly`. Nobody has checked that. */
  readonly isReadOnly: boolean;
}

/** A function about which nothing is known. */
export const UNKNOWN_USE: InputUse = { sharing: "none", isReadOnly: false };

/**
 * Returns the use that the fields of a function body declare. The fields in which earlier clients sent
 * their verdicts, such as `changes_nothing`, are ignored: some of those verdicts are wrong.
 */
export function inputUseOf(body: Readonly<Record<string, unknown>>): InputUse {
  return {
    sharing: LEVELS.find((level) => level === body["shares"]) ?? "none",
    isReadOnly: body["read_only"] === true,
  };
}

/** Returns the use of a fused chain. Any step may pass an input on, so the least safe step decides. */
export function useOfChain(steps: readonly InputUse[]): InputUse {
  return {
    sharing: LEVELS.find((level) => steps.some(({ sharing }) => sharing === level)) ?? "none",
    isReadOnly: steps.every(({ isReadOnly }) => isReadOnly),
  };
}

/** Whether tasks with this use may get a value that another task has had. */
export function sharesValues({ sharing, isReadOnly }: InputUse): boolean {
  return isReadOnly || sharing !== "none";
}
