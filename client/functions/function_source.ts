/**
 * Serializes task functions. `function_plans.ts` decides between source and module, and `closure_body.ts`
 * adds the values of outer variables.
 */

import { localTimeZone } from "../../internal/time_zone.ts";
import { CALL_VALUES, type CallValues } from "../../protocol/messages/functions/call_values.ts";
import { variantsBy } from "./common/body_hash.ts";
import { type Later, shareSite } from "./program/call_sites.ts";
import { withEnvironment } from "./bodies/environment_names.ts";
import { closureBody } from "./closure_body.ts";
import { Capture, knownBody, planOfTask, planOfValue } from "./function_plans.ts";
import { FunctionSourceError } from "./common/function_refusals.ts";
import { inlineLabel, labelOf, NAMELESS } from "./common/function_labels.ts";
import { classCount, currentClasses, registerReturned, withOwnClasses } from "./registered_classes.ts";
import { checkApart } from "./bodies/shared_objects.ts";
import { bodies, closures, isPlaceholder, placeholderFor } from "./bodies/known_bodies.ts";
import { type AnyFunction, isClass, type NamedFunctionBody, nameOf, textOf } from "./bodies/source_body.ts";

export { type AnyFunction, FunctionSourceError, type NamedFunctionBody };

/**
 * Serializes an arrow function, function or method, async or not, with the current values of its outer
 * variables. Each function is parsed once.
 *
 * @param later Defers work that can wait until the function has been sent.
 * @param isForOneTask Whether small outer variables are left to {@linkcode argumentsFor}. The closures of a
 * loop then have one body, so that their code and their large constants are sent once.
 * @throws {FunctionSourceError} If `fn`, or something that it uses, can't be sent.
 */
// hot: per task
export function functionBody(
  fn: AnyFunction,
  later: Later = queueMicrotask,
  isForOneTask = false,
): NamedFunctionBody {
  currentClasses(); // first, because the values of `fn` may refer to them
  const count = classCount();
  const body = ownBody(fn, functionBody, later, isForOneTask);
  if (!isPlaceholder(fn) || closures.has(fn)) registerReturned(fn, (body.code ?? body).body);
  if (classCount() > count) return functionBody(fn, later, isForOneTask);
  return withTimeZone(withEnvironment(withClasses(body)));
}

const inZone = variantsBy((zone: string) => ({ time_zone: zone }));

/** Adds this program's time zone, unless that is UTC. It is thus part of the keys of pure tasks. */
function withTimeZone(plain: NamedFunctionBody): NamedFunctionBody { // hot: per task
  const zone = localTimeZone();
  if (zone === "UTC") return plain;
  const made = { ...inZone(plain, zone), code: plain.code ?? plain };
  shareSite(made.hash, plain.hash);
  return made;
}

// The allow-list for shared inputs assumes that every method is a built-in, which no longer holds.
const withTheirClasses = variantsBy((classes: Uint8Array) => ({ classes, shares: undefined }));

/** Adds the registered classes. */
function withClasses(plain: NamedFunctionBody): NamedFunctionBody { // hot: per task
  const classes = currentClasses(true)?.bytes;
  if (classes === undefined) return plain;
  const made = { ...withTheirClasses(plain, classes), code: plain.code ?? plain };
  shareSite(made.hash, plain.hash);
  return made;
}

/**
 * Checks that a function can get copies of some values, beside the classes that are registered by now.
 *
 * @throws {FunctionSourceError} If the result could differ, because the classes have the same objects.
 */
export function checkBesideClasses(
  fn: Pick<NamedFunctionBody, "name" | "objects" | "text">,
  values: readonly unknown[],
): void { // hot: per task
  const objects = currentClasses(true)?.objects;
  if (objects === undefined) return;
  const [name, code] = [fn.name, fn.objects?.code ?? [fn.text]];
  const ofClass = "a static field or outer variable of a class";
  checkApart(values, objects, { name, holders: `an argument and ${ofClass}`, code });
  // A closure that was made before the class was registered has copies of its own.
  if (fn.objects === undefined || checkedAt.get(fn.objects) === classCount()) return;
  checkApart(fn.objects.copied(), objects, { name, holders: `an outer variable and ${ofClass}`, code });
  checkedAt.set(fn.objects, classCount());
}

/** The number of registered classes that the objects of each closure were checked beside. */
const checkedAt = new WeakMap<object, number>();

/**
 * Serializes a function, without the registered classes.
 *
 * @param entry The function of this package that was called; the call site is above it on the stack.
 */
// hot: per task
export function ownBody(
  fn: AnyFunction,
  entry: AnyFunction,
  later?: Later,
  isForOneTask = false,
): NamedFunctionBody {
  const known = knownBody(fn, isForOneTask);
  if (known !== undefined) return known;
  const capture = new Capture(entry, later);
  const plan = planOfTask(fn, capture);
  if (plan.captures !== undefined) return withOwnClasses(() => closureBody(fn, plan, capture, isForOneTask));
  bodies.set(fn, plan.code);
  return plan.code;
}

/** Returns the arguments of a task as they are sent: with the inputs of a closure, and the call's values. */
export function argumentsFor(body: NamedFunctionBody, args: readonly unknown[]): readonly unknown[] { // hot
  const { inputs, objects, variables } = body;
  if (objects === undefined) return args;
  return [...args, ...inputs === undefined ? [] : [inputs], ...callValuesOf(args, objects, variables)];
}

/**
 * Returns the last argument of a call of a closure or of its actor, in a list that is empty if it needs none.
 */
// hot: per task
export function callValuesOf(
  args: readonly unknown[],
  objects: NamedFunctionBody["objects"],
  variables?: NamedFunctionBody["variables"],
): CallValues[] {
  const hasObjects = variables !== undefined &&
    Object.values(variables).some((one) => typeof one === "object");
  const places = objects?.placesIn(hasObjects ? [...args, variables] : args) ?? [];
  return places.length === 0 && variables === undefined ? [] : [[CALL_VALUES, variables ?? null, places]];
}

/**
 * Checks a function that other code on a worker will call. Returns what to send in its place: if it has outer
 * variables that were not given to `closure`, that is a placeholder with their values as of now.
 *
 * @param entry The function of this package that was called; the call site is above it on the stack.
 * @throws {FunctionSourceError} If it can't be sent.
 */
export function fixedValue(fn: AnyFunction, entry: AnyFunction): AnyFunction {
  currentClasses();
  const capture = new Capture(entry);
  const plan = planOfValue(fn, capture);
  registerReturned(fn, plan.code.body);
  if (plan.captures === undefined) return fn;
  const body = withOwnClasses(() => closureBody(fn, plan, capture));
  return body.isAutomatic === true ? placeholderFor(body) : fn;
}

/**
 * Checks that a function from {@linkcode fixedValue} can get copies of some rows.
 *
 * @throws {FunctionSourceError} If the result could differ, because its outer variables have the same
 * objects.
 */
export function checkRows(fn: AnyFunction, rows: () => readonly unknown[]): void {
  const known = bodies.get(fn);
  const body = typeof known === "function" ? known(false) : known;
  const [name, objects] = [body?.name ?? nameOf(fn), body?.objects];
  if (objects?.isEmpty === false) {
    checkApart(rows(), objects, { name, holders: "a row and an outer variable" });
  }
  if (currentClasses(true)?.objects?.isEmpty === false) {
    checkBesideClasses({ name, objects, text: textOf(fn) }, rows());
  }
}

/** Returns the name under which a function from {@linkcode fixedValue} is shown. */
export function labelOfValue(fn: AnyFunction): string {
  const [marked, known] = [closures.get(fn), bodies.get(fn)];
  if (marked !== undefined) return labelOfValue(marked.fn);
  if (typeof known === "object") return labelOf(known);
  return nameOf(fn) === NAMELESS ? inlineLabel(textOf(fn), labelOfValue) : nameOf(fn);
}

/**
 * For a class, returns a factory function that can be sent to a worker. Returns other functions unchanged.
 *
 * @throws {FunctionSourceError} If the class can't be sent.
 */
export function makerOf(make: AnyFunction): AnyFunction {
  if (bodies.has(make) || !isClass(make)) return make;
  currentClasses();
  const capture = new Capture(makerOf);
  for (const { value } of Object.values(Object.getOwnPropertyDescriptors(make.prototype))) {
    if (typeof value === "function" && value !== make) registerReturned(value, new Uint8Array());
  }
  return placeholderFor(withOwnClasses(() => closureBody(make, planOfTask(make, capture, "maker"), capture)));
}
