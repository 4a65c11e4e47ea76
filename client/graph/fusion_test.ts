import { assert, assertEquals } from "@std/assert";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { decodeSteps } from "../../protocol/messages/functions/fused_steps.ts";
import { keySplit } from "../../protocol/messages/types/key_split.ts";
import { isColumns } from "../../protocol/values/columns/format.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import { deserializeArguments } from "../../protocol/values/serialize.ts";
import { functionBody } from "../functions/function_source.ts";
import { readOnly } from "../functions/read_only_inputs.ts";
import { type Delayed, delayed } from "./delayed.ts";
import { fuseChains } from "./fusion.ts";
import type { TaskOptions } from "../options/task_options.ts";

const HOST = {
  platform: systemPlatform,
  scheduler: { address: "tcp://127.0.0.1:8786" as Address },
  lifecycle: { defer: (act: () => void) => act() },
  tasks: { get: () => undefined },
};

const pass = (...args: unknown[]): unknown => args;
const step = delayed(pass);

/** Returns the number of steps of each fused task. */
function lengthsOf(wanted: Delayed<unknown>[], options: TaskOptions = {}): number[] {
  const calls = fuseChains(HOST, wanted, options).values();
  return Array.from(calls, ({ args }) => 1 + decodeSteps(deserializeArguments(args.payload)[1]).length);
}

Deno.test("fuseChains fuses a task with its only input, if it is that input's only dependent", () => {
  const [left, right] = [step(step(1)), step(step(step(2)))];
  const joined = step(left, right);
  assertEquals(lengthsOf([step([joined, { again: joined }])]), [2, 3, 2]);
  assertEquals(lengthsOf([step(left, 1), step(left, 2)]), [2]);
  assertEquals(lengthsOf([step(step(left)), left]), [2, 2], "what is wanted ends a chain");
  assertEquals(lengthsOf([step(1), step(step(2), step(3))]), []);
});

Deno.test("fuseChains counts equal pure tasks as one, as their key does", () => {
  const chains = (load: (x: number) => Delayed<unknown>) => [0, 1].map((i) => step(step(load(7)), i));
  assertEquals(lengthsOf(chains(step), { pure: true }), []);
  assertEquals(lengthsOf(chains(delayed(pass, { pure: false })), { pure: true }), [3, 3]);
  assertEquals(lengthsOf(chains(step)), [3, 3]);
  assertEquals(lengthsOf([step(step(7)), step(7)], { pure: true }), []);
});

Deno.test("fuseChains makes a chain pure only if all its steps are", () => {
  const pure = delayed(pass, { pure: true });
  const isPure = (last: Delayed<unknown>) => fuseChains(HOST, [last], {}).get(last)?.options.pure;
  assertEquals([pure(pure()), pure(step()), step(pure())].map(isPure), [true, false, false]);
});

Deno.test("fuseChains does not fuse tasks with different options, a key or a timeout", () => {
  const { signal } = new AbortController();
  const isFused = (one: TaskOptions, other: TaskOptions, common: TaskOptions = {}) =>
    lengthsOf([delayed(pass, other)(delayed(pass, one)())], common).length === 1;
  const shared: TaskOptions[] = [{ permissions: "none" }, { workers: ["a"] }, { retries: 1 }, { signal }];
  for (const options of shared) {
    assertEquals(
      [isFused(options, { ...options }), isFused(options, {}), isFused({}, options)],
      [true, false, false],
    );
  }
  assert(isFused({ pure: false, priority: 1 }, {}, { priority: 1 }));
  assert(!isFused({ signal }, { signal: new AbortController().signal }));
  assert(!isFused({ key: "k" }, { key: "k" }));
  assert(!isFused({}, {}, { timeout: "1s" }));
});

Deno.test("fuseChains ends a chain at 100 steps, and before large arguments", () => {
  let last = step();
  for (let i = 1; i < 20_050; i++) last = step(last);
  assertEquals(new Set(lengthsOf([last])), new Set([100, 50]));
  const text = "x".repeat(100_000);
  assertEquals(lengthsOf([step(step(step(step(step(), text), text), text))]), [3, 2]);
  assertEquals(lengthsOf([step(step(step(), new Float64Array(100_000)))]), [2]);
});

Deno.test("fuseChains does not add a step that would force a copy of a shared input", () => {
  const change = (list: unknown) => (list as unknown[]).pop();
  const lengthsWith = (next: typeof change, readers: number) => {
    const table = delayed(() => [1])();
    return lengthsOf(Array.from({ length: readers }, (_, i) => delayed(next)(step(table, i))));
  };
  assertEquals(lengthsWith(change, 2), []);
  assertEquals(lengthsWith(change, 1), [3]);
  assertEquals(lengthsWith((list) => list, 2), [2, 2]);
  assertEquals(lengthsWith(readOnly(change), 2), [], "a mark must not reach what the first step shares");
  const marked = delayed(readOnly((value: unknown, _?: number) => structuredClone(value)));
  const table = delayed(() => [0])();
  assertEquals(lengthsOf([0, 1].map((i) => marked(marked(table, i)))), [2, 2]);
});

Deno.test("fuseChains keeps arguments plain, or eligible for columnar encoding", () => {
  const encoded = (argument: unknown) => {
    const [call] = fuseChains(HOST, [step(step(argument))], {}).values();
    return call?.args.payload;
  };
  assert(encoded(1) instanceof Uint8Array);
  const { frames: [body] } = encoded(Array.from({ length: 300 }, (_, id) => ({ id }))) as Serialized;
  assert(body !== undefined && isColumns(body));
});

Deno.test("fuseChains names a chain in one word, which has its first and last step", () => {
  const groupOf = (...names: string[]) => {
    let last: Delayed<unknown> | undefined;
    for (const value of names) {
      last = delayed(Object.defineProperty((x: unknown) => x, "name", { value }))(last);
    }
    const [call] = fuseChains(HOST, [last as Delayed<unknown>], {}).values();
    return keySplit(`${functionBody(call?.fn ?? pass).name}-0123`);
  };
  assertEquals(groupOf("load_csv", "step1", "step1", "sum"), "fused_load_csv_step1_sum");
  const [a, b, c] = ["a", "b", "c"].map((letter) => letter.repeat(50)) as [string, string, string];
  assertEquals(groupOf(a, b, c), `fused_${a.slice(0, 20)}_${c.slice(0, 20)}`);
});
