/**
 * Inserts checks into the source of a function, so that a task can be stopped in the middle of its loops. A
 * check reads one number; only if that is set, more is looked at.
 *
 * What checks refer to are globals that never change: V8 puts them into the machine code. And they throw
 * where they are, because a call from which a loop could go on keeps V8 from optimizing the loop: a product
 * of matrices would take two to three times as long (`stop_checks_bench.ts`).
 *
 * @module
 */

import { StopPoint, type StopPoints } from "../../../../protocol/messages/types/stop_points.ts";

/** What is inserted, by {@linkcode StopPoint}. */
export type CheckTexts = Readonly<Record<StopPoint, string>>;

/** Names that checks refer to; no function of a program has such names. */
const [FLAG, ERROR, LOOK] = ["dask_stop_flag", "dask_stop_error", "dask_stop_look"] as const;
/** Stands before inserted brackets, so that {@linkcode withoutChecks} knows them from the program's. */
const MARK = "/*dask_stop*/";

function textsWith(check: string): CheckTexts {
  return {
    [StopPoint.inBlock]: check,
    [StopPoint.beforeStatement]: `${MARK}{${check}`,
    [StopPoint.afterStatement]: `${MARK}}`,
    [StopPoint.beforeExpression]: `${MARK}((${FLAG}[1]|${FLAG}[2])!==0&&${LOOK}(),`,
    [StopPoint.afterExpression]: `${MARK})`,
  };
}

/** For threads that run one task at a time: whatever loops while the flag is set is to end. */
export const CHECKS: CheckTexts = textsWith(`if(${FLAG}[0]<0)throw ${ERROR}();`);

/** For threads in which tasks overlap: it may be the turn of another one. */
export const SHARED_CHECKS: CheckTexts = textsWith(`if(${FLAG}[1]!==0||${FLAG}[0]<0)${LOOK}();`);

/** All that is inserted; what has another text inside comes before that. */
const INSERTED = [...new Set([CHECKS, SHARED_CHECKS].flatMap((texts) => Object.values(texts)))]
  .sort((a, b) => b.length - a.length);

/** How checks find out that a task is to end. */
export interface StopChecks {
  /**
   * Its first number is negative while whatever loops is to end. Its second is not 0 while some task is to
   * end. Its third is not 0 from time to time: V8 ends a thread whose heap is full at the next call, and some
   * loops make none.
   */
  readonly flag: Int32Array;
  /** Returns the error with which it ends. */
  readonly error: () => Error;
  /** Throws it if the task that runs is meant. */
  readonly look: () => void;
}

/** Makes checks work in this thread. */
export function announceChecks({ flag, error, look }: StopChecks): void {
  for (const [name, value] of [[FLAG, flag], [ERROR, error], [LOOK, look]] as const) {
    Object.defineProperty(globalThis, name, { value, configurable: true });
  }
}

/**
 * Has functions tell their text as it was written. A task may give it to a browser or another thread, which
 * lack what checks refer to, or submit the function.
 */
export function hideChecks(): void {
  const { apply } = Reflect;
  const value = new Proxy(Function.prototype.toString, { // a proxy still says that it is native code
    apply: (toString, fn, args) => withoutChecks(apply(toString, fn, args) as string),
  });
  Object.defineProperty(Function.prototype, "toString", { value });
}

/** Returns a text without the checks that {@linkcode withChecks} inserted. */
export function withoutChecks(text: string): string {
  if (!text.includes(FLAG)) return text;
  return INSERTED.reduce((rest, inserted) => rest.replaceAll(inserted, ""), text);
}

/** Returns `source` with checks. It has as many lines as before. */
export function withChecks(source: string, stops: StopPoints, texts: CheckTexts): string {
  let text = "";
  let last = 0;
  for (let i = 0; i < stops.length; i += 2) {
    const offset = stops[i] as number;
    text += source.slice(last, offset) + texts[stops[i + 1] as StopPoint];
    last = offset;
  }
  return text + source.slice(last);
}
