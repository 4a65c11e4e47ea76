/**
 * Gives each program in a thread its own environment variables. A task's writes go to an overlay, because the
 * real environment belongs to the whole process. Nothing is copied, so this needs no permission.
 */

import { readFileSync } from "node:fs";
import process from "node:process";
import { parseEnv } from "node:util";
import { DistributedError } from "../../../../internal/errors.ts";
import { type RawFrame, type Stack, withRawStacks } from "../../../../internal/v8/raw_stacks.ts";
import { callingProgram, type Program } from "./program.ts";

type Overlay = Program["variables"];

const { captureStackTrace } = Error; // tasks may replace it
const FOLDER = new URL(".", import.meta.url).href;
/** Number of stack frames in which to look for the code that reads a variable. */
const FRAMES_MAX = 20;

const { get, toObject } = Deno.env;
/** Windows ignores the case of names. */
const nameOf = Deno.build.os === "windows" ? (name: string) => `${name}`.toUpperCase() : String;

/** Redirects `Deno.env`, on which Deno builds `process.env`, and the environment of child processes. */
export function separateEnvironments(): void {
  const own = () => {
    const { variables } = callingProgram();
    return variables.size === 0 ? undefined : variables;
  };
  const read = (name: string) => {
    const overlay = own();
    return overlay?.has(nameOf(name)) === true ? overlay.get(nameOf(name)) : get(name);
  };
  const write = (name: string, value: string | undefined) => {
    get(name); // checks the name and the permission, as a real write does
    if (value?.includes("\0")) throw new TypeError(`The value of "${name}" contains a NUL character`);
    callingProgram().variables.set(nameOf(name), value);
  };
  const readExpected = (name: string) => {
    const [value, { expected, variables }] = [read(name), callingProgram()];
    const isMissing = value === undefined && expected.has(name) && !variables.has(nameOf(name));
    if (isMissing && isCalledByProgram()) throw missingVariable(name);
    return value;
  };
  const env: Deno.Env = {
    get: readExpected,
    has: (name) => readExpected(name) !== undefined,
    set: (name, value) => write(name, String(value)),
    delete: (name) => write(name, undefined),
    toObject: () => overlaid(toObject(), own()),
  };
  Object.assign(Deno.env, env);
  process.loadEnvFile = (path = ".env") => {
    for (const [name, value] of Object.entries(parseEnv(readFileSync(path, "utf8")))) {
      if (read(name) === undefined) write(name, value);
    }
  };
  passToChildren(own);
}

/** Whether the code that has called the platform is the program's own, and not that of a package. */
function isCalledByProgram(): boolean {
  const urls = withRawStacks(() => {
    const stack: Stack = {};
    captureStackTrace(stack, isCalledByProgram);
    return (stack.stack as readonly RawFrame[]).map((frame) => frame.getScriptNameOrSourceURL() ?? "");
  }, FRAMES_MAX);
  const caller = urls?.find((url) => url !== "" && !/^(?:ext|node):/.test(url) && !url.startsWith(FOLDER));
  return /^task:|[?&]version=/.test(caller ?? "");
}

/** It is no `TypeError`, because `process.env` takes that for an invalid name, and returns undefined. */
function missingVariable(name: string): Error {
  return new DistributedError(
    "MISSING_VARIABLE",
    `The task reads the environment variable ${name}, which its program has and this worker lacks. Start the ` +
      "worker with that variable, or read it in the program and pass its value as an argument",
  );
}

function overlaid(variables: Record<string, string>, overlay: Overlay | undefined): Record<string, string> {
  if (overlay === undefined) return variables;
  const kept = Object.entries(variables).filter(([name]) => !overlay.has(nameOf(name)));
  for (const [name, value] of overlay) if (value !== undefined) kept.push([name, value]);
  return Object.fromEntries(kept);
}

/** Makes Deno's child processes inherit the overlay. Those of `node:child_process` get `process.env`. */
function passToChildren(own: () => Overlay | undefined): void {
  const inheriting = (options: Deno.CommandOptions = {}): Deno.CommandOptions => {
    const overlay = own();
    if (overlay === undefined || options.clearEnv === true) return options;
    // Only a complete list can leave a variable out, and reading it needs the permission for all of them.
    const clearEnv = Deno.permissions.querySync({ name: "env" }).state === "granted";
    const inherited = clearEnv
      ? overlaid(toObject(), overlay)
      : Object.fromEntries(Array.from(overlay, ([name, value = ""]) => [name, value]));
    return { ...options, clearEnv, env: { ...inherited, ...options.env } };
  };
  Deno.Command = class Command extends Deno.Command {
    constructor(command: string | URL, options?: Deno.CommandOptions) {
      super(command, inheriting(options));
    }
  };
  for (const name of ["spawn", "spawnAndWait", "spawnAndWaitSync"] as const) {
    const start = Deno[name] as (...args: unknown[]) => unknown;
    const wrapped = (
      command: unknown,
      second?: string[] | Deno.CommandOptions,
      third?: Deno.CommandOptions,
    ) =>
      Array.isArray(second) ? start(command, second, inheriting(third)) : start(command, inheriting(second));
    Reflect.set(Deno, name, wrapped);
  }
}
