import { assert, assertEquals, assertThrows } from "@std/assert";
import { TIMER_MAX_MS } from "../internal/async/clock.ts";
import type { PluginWorker, WorkerPlugin } from "../runtime/plugins/plugins.ts";
import { decodeMsgpack } from "../protocol/msgpack/msgpack.ts";
import { deserializeArguments } from "../protocol/values/serialize.ts";
import { loadFunction } from "../worker/executor/guest/functions/load_function.ts";
import { environ, killWorker } from "./plugins.ts";

Deno.test("environ refuses variables with which no process can start, and does not show their values", () => {
  const wrong = [{ A: 1 }, { A: undefined }, { A: "secret\0" }, { "": "a" }, { "A=B": "a" }, { "A\0": "a" }];
  for (const variables of [...wrong, null, "A=1", ["a"]]) {
    const { message } = assertThrows(() => environ(variables as never), TypeError, "environ");
    assert(!message.includes("secret"), message);
  }
  assertEquals(environ({ "a.b": "", C: "d=e" }).kind, "nanny");
});

Deno.test("killWorker splits a delay that exceeds the timer maximum", () => {
  const { content } = killWorker({ delay: 1e30, mode: "graceful" });
  const { body, args } = decodeMsgpack(content) as { body: Uint8Array; args: Uint8Array };
  const plugin = loadFunction(body)(...deserializeArguments(args)) as WorkerPlugin;
  const timers: [callback: () => void, milliseconds: number][] = [];
  let closings = 0;
  const original = setTimeout;
  Reflect.set(globalThis, "setTimeout", (...timer: [() => void, number]) => timers.push(timer));
  try {
    void plugin.setup?.({ closeGracefully: () => void closings++ } as unknown as PluginWorker);
    timers[0]?.[0]();
  } finally {
    Reflect.set(globalThis, "setTimeout", original);
  }
  assertEquals([timers.map(([, milliseconds]) => milliseconds), closings], [[TIMER_MAX_MS, TIMER_MAX_MS], 0]);
});
