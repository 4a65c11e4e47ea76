/**
 * Reads the variables that a function has captured, synchronously, through V8's inspector.
 *
 * This relies on two things that are not documented: the form of the internal property `[[Scopes]]`, and
 * the synchronous replies of `InspectorSession`. So a canary is read before the first function, and each
 * reading is verified. If either fails, nothing is read.
 */

import { runtime } from "../js_runtime_compat.ts";
import { InspectorSession } from "./inspector_session.ts";

/** A scope around a function. */
export interface Scope {
  /** Whether it is the top level of an ES module. */
  readonly isModule: boolean;
  /** Its variables as of the reading. One that is not initialized yet throws when it is read. */
  readonly variables: Readonly<Record<string, unknown>>;
}

/** A scope as V8 gives it. */
interface RawScope {
  readonly description: string;
  readonly object: Scope["variables"];
}

/** The fields of the inspector's replies that are read here. */
interface Reply {
  readonly result?: { readonly objectId?: string };
  readonly internalProperties?: readonly { readonly name: string; readonly value?: Reply["result"] }[];
}

/** The name of the global through which objects pass to and from the inspector, during a reading. */
const SLOT = "dask.function-scopes";
const IN_SLOT = `globalThis[Symbol.for("${SLOT}")]`;
/** The kinds of scope whose variables are fixed by the source. That of `with` is not among them. */
const KINDS = /^(?:Block|Catch|Closure|Eval|Local|Module|Script)\b/;

/** Whether the canary was read correctly; undefined before the first attempt. */
let works: boolean | undefined;

/** Returns what this program lacks to read scopes; undefined if it can read them. Never prompts. */
export function scopesNeed(): "permission" | "inspector" | undefined {
  // Deno panics if the inspector is used by code that the inspector runs.
  if (runtime.name === "Bun" || runtime.isRepl) return "inspector";
  if (!runtime.may({ name: "sys", kind: "inspector" })) return "permission";
  works ??= readsCanary();
  return works ? undefined : "inspector";
}

/** Returns the scopes around `fn`, innermost first and without the global one; undefined if that fails. */
export function readScopes(fn: object): readonly Scope[] | undefined {
  return scopesNeed() === undefined ? read(fn) : undefined;
}

function readsCanary(): boolean {
  const canary = {};
  const [inner] = read(() => canary) ?? [];
  return Object.values(inner?.variables ?? {}).includes(canary);
}

function read(fn: object): readonly Scope[] | undefined {
  const slot: { fn: object; scopes?: ArrayLike<RawScope> } = { fn };
  try {
    Reflect.defineProperty(globalThis, Symbol.for(SLOT), { value: slot, configurable: true });
    withSession((post) => {
      const { result } = post("Runtime.evaluate", { expression: `${IN_SLOT}.fn` });
      const { internalProperties } = post("Runtime.getProperties", { ...result, ownProperties: true });
      post("Runtime.callFunctionOn", {
        objectId: internalProperties?.find(({ name }) => name === "[[Scopes]]")?.value?.objectId,
        functionDeclaration: `function () { ${IN_SLOT}.scopes = this; }`,
      });
    });
  } catch {
    return undefined;
  } finally {
    Reflect.deleteProperty(globalThis, Symbol.for(SLOT));
  }
  const scopes = Array.from(slot.scopes ?? []);
  if (scopes.pop()?.description !== "Global") return undefined;
  if (!scopes.every(({ description, object }) => KINDS.test(description) && Object(object) === object)) {
    return undefined;
  }
  return scopes.map(({ description, object }) => ({ isModule: description === "Module", variables: object }));
}

/** Calls `use` with a function that returns the reply to a command. */
function withSession(use: (post: (method: string, params: object) => Reply) => void): void {
  const session = new InspectorSession();
  try {
    use((method, params) => session.post(method, params) ?? {});
  } finally {
    session.close();
  }
}
