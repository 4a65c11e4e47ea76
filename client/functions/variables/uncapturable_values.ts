/**
 * Values that could be serialized, but are not sent unless the program passes them itself: secrets, and
 * objects whose copy would behave differently.
 */

import { Buffer } from "node:buffer";
import process from "node:process";
import { inspect } from "node:util";
import { isProxy } from "node:util/types";
import { isPlainPrototype } from "../../../protocol/msgpack/plain_data.ts";
import { isActor } from "../../../protocol/messages/requests/actor_handles.ts";
import { encodeClone } from "../../../protocol/values/clone/encode.ts";
import type { Rejection } from "../../../protocol/values/clone/format.ts";
import { parseFunction } from "../../../analysis/functions/parse_function.ts";
import { outerNamesOf } from "../../../analysis/functions/free_variables.ts";
import { globalOwnerOf } from "../common/executor_global_names.ts";
import { isFuture, isSubstituted } from "../bodies/known_bodies.ts";
import { isInProgram } from "./shadowed_names.ts";
import { type AnyFunction, textOf } from "../bodies/source_body.ts";
import { nodesIn } from "../../../analysis/functions/ast_helpers.ts";

/** What every private key in PEM form has. */
export const KEY_MARK = "PRIVATE KEY-----";
const PRIVATE_KEY = /-----BEGIN [A-Z ]*PRIVATE KEY-----/;

const ENVIRONMENT: Rejection = {
  why: "the environment may have secrets, which the scheduler and its journal would see",
  whatToDo: "read the worker's own with process.env in the function, or copy single values: " +
    "const region = process.env.REGION",
};
/** Why a value with a private key is refused. */
export const KEY: Rejection = {
  why: "it has a private key, which the scheduler and its journal would see",
  whatToDo: "let the task read the key from a file on the worker",
};
const PROXY: Rejection = {
  why: "it is a Proxy, and its copy would not be",
  whatToDo: "create it inside the function",
};

const getterOf = Reflect.get(Object.prototype, "__lookupGetter__") as (
  key: string,
) => AnyFunction | undefined;

/** Returns why an object, other than a function, Future or actor, is not captured. */
export function whyNotCaptured(object: object): Rejection | undefined { // hot: per object
  if (isEnvironment(object)) return ENVIRONMENT;
  if (isProxy(object)) return PROXY;
  if ("tlsClientKey" in object || "tlsWorkerKey" in object || "tlsSchedulerKey" in object) return KEY;
  if (!isPlainPrototype(Object.getPrototypeOf(object))) return undefined;
  if (("PATH" in object && "HOME" in object) || "USERPROFILE" in object) return ENVIRONMENT;
  for (const key in object) {
    const getter = getterOf.call(object, key);
    if (getter === undefined || readsOnlyThis(getter)) continue;
    return { why: `its getter "${key}" would become a fixed value`, whatToDo: "make it a method" };
  }
  return undefined;
}

/** Whether an object gives the environment variables of this process. */
export function isEnvironment(object: object): boolean {
  return object === process.env || object === globalThis.Deno?.env;
}

/**
 * Whether all parts of a value are data, or functions that are sent on their own. A secret counts too: it
 * must be refused, and not be sent as source.
 */
export function isCopyable(value: unknown, parts: "data" | "data or code" = "data or code"): boolean {
  const linkOf = (object: object) => {
    if (typeof object !== "function") {
      if (!Array.isArray(object) && !ArrayBuffer.isView(object) && hasGetter(object)) return PROXY;
      const rejection = isFuture(object) || isActor(object) ? KEY : whyNotCaptured(object);
      return rejection === KEY || rejection === ENVIRONMENT ? { index: 0 } : rejection;
    }
    if (parts === "data") return PROXY;
    const fn = object as AnyFunction;
    return isSubstituted(fn) || globalOwnerOf(fn) !== undefined || isInProgram(fn) ? { index: 0 } : PROXY;
  };
  try {
    encodeClone(value, "value", { linkOf });
    return true;
  } catch {
    return false;
  }
}

function hasGetter(object: object): boolean {
  return Object.keys(object).some((key) => getterOf.call(object, key) !== undefined);
}

/** Whether a getter's value depends only on its object. */
export function readsOnlyThis(getter: AnyFunction): boolean {
  const text = textOf(getter);
  const node = text.endsWith("[native code] }") ? undefined : parseFunction(text)?.node;
  return node !== undefined && outerNamesOf(node).size === 0 &&
    !nodesIn(node).some(({ type }) => /^(?:Assignment|Update)Expression$/.test(type));
}

/** Returns the name of a variable with a private key in PEM form, if `encoded`, their encoding, has one. */
export function variableWithKey(
  encoded: Uint8Array,
  captures: readonly Readonly<Record<string, unknown>>[],
): string | undefined {
  if (!Buffer.from(encoded.buffer, encoded.byteOffset, encoded.length).includes(KEY_MARK)) return undefined;
  const whole = {
    depth: Infinity,
    maxArrayLength: Infinity,
    maxStringLength: Infinity,
    customInspect: false,
  };
  return captures.flatMap(Object.entries).find(([, value]) => PRIVATE_KEY.test(inspect(value, whole)))?.[0];
}
