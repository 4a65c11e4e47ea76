/**
 * Inserts stop checks into the source of a function, so that a task can be stopped in the middle of a loop.
 * The fast path of a check reads one integer.
 *
 * Checks refer only to constant globals, which V8 embeds in the machine code. They throw inline, because a
 * call that might return to the loop keeps V8 from optimizing it: a matrix product would take two to three
 * times as long (`cancellation_checks_bench.ts`).
 */

import { YIELD } from "../../channel/slots.ts";
import { StopPoint, type StopPoints } from "../../../../protocol/messages/functions/cancellation_points.ts";

/** The code to insert at each kind of {@linkcode StopPoint}. */
export type CheckSnippets = Readonly<Record<StopPoint, string>>;

/** Names of the globals that checks use, chosen not to clash with user code. */
const [FLAG, ERROR, LOOK] = ["dask_stop_flag", "dask_stop_error", "dask_stop_look"] as const;
/** Those that only the checks in modules use. */
const [STATE, MAY] = ["dask_stop_state", "dask_stop_may"] as const;
/** Precedes inserted brackets, so that {@linkcode withoutChecks} can tell them from the user's. */
const MARK = "/*dask_stop*/";

function textsWith(check: string, look = `${LOOK}()`): CheckSnippets {
  return {
    [StopPoint.inBlock]: check,
    [StopPoint.beforeStatement]: `${MARK}{${check}`,
    [StopPoint.afterStatement]: `${MARK}}`,
    [StopPoint.beforeExpression]: `${MARK}((${FLAG}[1]|${FLAG}[2])!==0&&${look},`,
    [StopPoint.afterExpression]: `${MARK})`,
  };
}

/**
 * Returns a check that throws if the flag is set and `condition` holds, unless the flag only asks for the
 * sampler's turn. That is a getter and not a call, because V8 compiles no code for a property access that has
 * never run; see {@linkcode addSamplerGetter}.
 */
function throwingCheck(condition: string): string {
  return `if(${FLAG}[0]<0&&(${FLAG}[0]>${YIELD}?${condition}:${FLAG}.sampler.turn))throw ${ERROR}();`;
}

/** Checks for threads that run one task at a time: any loop that sees the flag throws. */
export const CHECKS: CheckSnippets = textsWith(throwingCheck("1"));

/** Checks for threads with concurrent tasks: a loop first finds out whether its own task must stop. */
export const SHARED_CHECKS: CheckSnippets = textsWith(`if(${FLAG}[1]!==0||${FLAG}[0]<0)${LOOK}();`);

const LOOK_IF_ALLOWED = `${MAY}()&&${LOOK}()`;

/** Like {@linkcode CHECKS}, for modules; see {@linkcode noteModuleState}. */
export const MODULE_CHECKS: CheckSnippets = textsWith(
  throwingCheck(`${STATE}[0]===0||${FLAG}[1]<0`),
  LOOK_IF_ALLOWED,
);

/** Like {@linkcode SHARED_CHECKS}, for modules. */
export const SHARED_MODULE_CHECKS: CheckSnippets = textsWith(
  `if(${FLAG}[1]!==0||${FLAG}[0]<0)${LOOK_IF_ALLOWED};`,
  LOOK_IF_ALLOWED,
);

/** All inserted snippets, longest first, as some contain others. */
const INSERTED = [
  ...new Set([CHECKS, SHARED_CHECKS, MODULE_CHECKS, SHARED_MODULE_CHECKS].flatMap(Object.values)),
].sort((a, b) => b.length - a.length);

/** Nonzero once this thread has loaded a module that may keep state. */
const moduleState = new Int32Array(1);

/** From now on, the checks in modules throw only if the whole thread must stop. */
export function noteModuleState(): void {
  moduleState[0] = 1;
}

/** The values behind the globals that stop checks use. */
export interface StopChecks {
  /**
   * The control words of `Slots.stops`. Index 0 is negative while the running loop must stop or yield. Index
   * 1 is nonzero while any task must stop, and negative if the whole thread must. Index 2 is set periodically
   * to force a function call: V8 stops a thread with a full heap only at a call, and some loops make none.
   */
  readonly flag: Int32Array;
  /** Returns the error that stops the running task. */
  readonly error: () => Error;
  /** Throws the error from `error()` if the running task must stop. */
  readonly look: () => void;
  /** Lets the sampler take its command, if there is one. Never throws. Default: nothing. */
  readonly sample?: () => void;
}

/** Defines the globals that stop checks use in this thread. */
export function announceChecks({ flag, error, look, sample = () => {} }: StopChecks): void {
  addSamplerGetter(flag, sample);
  const may = () => {
    sample();
    flag[2] = 0; // this is the call that was asked for
    return moduleState[0] === 0 || (flag[1] as number) < 0;
  };
  const globals = { [FLAG]: flag, [ERROR]: error, [LOOK]: look, [STATE]: moduleState, [MAY]: may };
  for (const [name, value] of Object.entries(globals)) {
    Object.defineProperty(globalThis, name, { value, configurable: true });
  }
}

/**
 * Defines `flag.sampler.turn`, which calls `sample` and is false. A loop that V8 compiles with that access is
 * up to four times as slow. So each object is used once: it is a prototype, and V8 forgets an access to one
 * whose shape has changed since.
 */
function addSamplerGetter(flag: Int32Array, sample: () => void): void {
  const sampler = {
    get turn(): boolean {
      (sampler as { isUsed?: boolean }).isUsed = true;
      addSamplerGetter(flag, sample);
      sample();
      return false;
    },
  };
  Object.create(sampler);
  (flag as { sampler?: object }).sampler = sampler;
}

/**
 * Patches `Function.prototype.toString` to return source without stop checks. A task may submit the function,
 * or send its source to a browser or another thread, where the checks' globals don't exist.
 */
export function hideChecks(): void {
  const { apply } = Reflect;
  const value = new Proxy(Function.prototype.toString, { // a proxy still prints as native code
    apply: (toString, fn, args) => withoutChecks(apply(toString, fn, args) as string),
  });
  Object.defineProperty(Function.prototype, "toString", { value });
}

/** Removes the checks that {@linkcode withChecks} inserted from a string. */
export function withoutChecks(text: string): string {
  if (!text.includes(FLAG)) return text;
  return INSERTED.reduce((rest, inserted) => rest.replaceAll(inserted, ""), text);
}

/** Returns `source` with stop checks inserted. Line numbers are unchanged. */
export function withChecks(source: string, stops: StopPoints, texts: CheckSnippets): string {
  let text = "";
  let last = 0;
  for (let i = 0; i < stops.length; i += 2) {
    const offset = stops[i] as number;
    text += source.slice(last, offset) + texts[stops[i + 1] as StopPoint];
    last = offset;
  }
  return text + source.slice(last);
}
