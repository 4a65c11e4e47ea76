import { assertEquals, assertThrows } from "@std/assert";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { UNLIMITED } from "../../protocol/framing/message_limits.ts";
import { type Future, type FutureOwner, makeFuture } from "../futures/future.ts";
import { KeyRecord, KeyRef, type KeyState } from "../state/key_state.ts";
import { type Delayed, delayed } from "./delayed.ts";
import { GraphSubmission } from "./graph.ts";
import { SharedTasks } from "../submit/shared_tasks.ts";
import { LargeArguments } from "../submit/large_arguments.ts";
import type { SubmitHost } from "../submit/task_submitter.ts";

const ADDRESS = "tls://127.0.0.1:8786" as Address;

/** A host that records the submitted and released tasks. */
class Host implements SubmitHost {
  readonly lifecycle = {
    checkOpen() {},
    checkAcceptsTasks() {},
    own: () => () => {},
    defer: (act: () => void) => act(),
  };
  readonly scheduler = { address: ADDRESS, limits: UNLIMITED, isPython: false, acknowledged: async () => {} };
  readonly tasks = this;
  readonly cacheFolders = { add() {} };
  readonly largeArguments = new LargeArguments(Infinity);
  readonly platform = systemPlatform;
  readonly sharesMemory = false;
  readonly sharedTasks = new SharedTasks();
  readonly unreadMaps: SubmitHost["unreadMaps"] = new Set();
  readonly submitted: string[] = [];
  readonly released: string[] = [];

  submit(_fn: unknown, [key]: readonly [Key, ...unknown[]]): KeyState {
    this.submitted.push(key.split("-")[0] ?? "");
    return new KeyRef(new KeyRecord(key, 0), 0, 0, undefined);
  }

  desire(key: Key): KeyState {
    return new KeyRef(new KeyRecord(key, 0), 0, 0, undefined);
  }

  release(states: readonly KeyState[]): void {
    for (const { key } of states) this.released.push(key.split("-")[0] ?? "");
  }

  future<T>(state: KeyState): Future<T> {
    const drop = (dropped: KeyState) => this.release([dropped]);
    return makeFuture<T>(
      {
        scheduler: this.scheduler,
        platform: this.platform,
        drop,
        unawaited: { onCollected() {} },
      } as unknown as FutureOwner,
      state,
    );
  }

  get(): undefined {}
  watch(): void {}
  abort(): void {}
}

function submit(named: Readonly<Record<string, Delayed<unknown>>>, ...wanted: Delayed<unknown>[]): Host {
  const host = new Host();
  const names = new Map(Object.entries(named).map(([name, task]) => [task, name]));
  new GraphSubmission(host, {}, names).submit(wanted);
  return host;
}

const one = delayed((x: number) => x);
const sum = delayed((xs: unknown[]) => xs.length);

Deno.test("GraphSubmission submits depth first, each task once, and releases what was not asked for", () => {
  const [a, b, c] = [one(1), one(2), one(3)];
  const left = sum([a, b]);
  const right = sum([{ deep: [c, a] }]);
  const top = sum([left, right]);
  const host = submit({ a, b, c, left, right, top }, top, b);
  assertEquals(host.submitted, ["a", "b", "left", "c", "right", "top"]);
  assertEquals(host.released.toSorted(), ["a", "c", "left", "right"]);
});

Deno.test("GraphSubmission follows chains of any length", () => {
  let last = one(0);
  for (let i = 0; i < 20_000; i++) last = one(last);
  assertEquals(submit({}, last).submitted.length, 20_001);
});

Deno.test("A graph task can have more inputs than a function call can take as arguments", () => {
  const host = new Host();
  const inc = delayed((x: number) => x + 1);
  const inputs = Array.from({ length: 150_000 }, (_, i) => inc(i));
  const all = delayed((xs: number[]) => xs.length)(inputs);
  assertEquals(new GraphSubmission(host, {}).submit([all]).size, 1);
  assertEquals(host.submitted.length, inputs.length + 1);
});

Deno.test("GraphSubmission keeps no task of a graph that has a task that can't be sent", () => {
  const host = new Host();
  const owner = {
    scheduler: { address: "tls://127.0.0.1:8787" },
    platform: systemPlatform,
    unawaited: { onCollected() {} },
  };
  const foreign = makeFuture<number>(owner as unknown as FutureOwner, host.desire("x" as Key));
  const wrong = sum([one(1), foreign]);
  assertThrows(() => new GraphSubmission(host, {}).submit([one(0), wrong]), TypeError, "args[0][1]");
  assertEquals([host.submitted.length, host.released], [2, host.submitted]);
});
