import { assertEquals, assertMatch } from "@std/assert";
import type { Logger } from "../config/logging.ts";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { PLUGIN, PluginSet } from "./plugin_set.ts";

interface Plugin {
  readonly name?: string;
  setup?(host: string): void | Promise<void>;
  teardown?(host: string): void | Promise<void>;
  happen?(what: string): void;
}

/** A set for the host "h", and what its log says. */
function makeSet(clock?: Clock): { readonly set: PluginSet<string, Plugin>; readonly log: string[] } {
  const log: string[] = [];
  const write = (level: string) => (text: string) => void log.push(`${level}: ${text.split("\n")[0]}`);
  const logger: Logger = {
    debug: write("debug"),
    info: write("info"),
    warning: write("warning"),
    error: write("error"),
  };
  return { set: new PluginSet("Test", "h", logger, clock), log };
}

Deno.test("PluginSet sets plugins up, calls them in order, and tears them down the other way round", async () => {
  const { set, log } = makeSet();
  const seen: string[] = [];
  const plugin = (name: string): Plugin => ({
    name,
    setup: async (host) => {
      await Promise.resolve();
      seen.push(`${name} up ${host}`);
    },
    teardown: () => void seen.push(`${name} down`),
    happen: (what) => void seen.push(`${name} ${what}`),
  });
  assertEquals([set.size, set.has("happen")], [0, false]);
  assertEquals(await set.add(plugin("a"), "a"), undefined);
  await set.add(plugin("b"), "b");
  set.call("happen", "x");
  assertEquals([set.size, set.has("happen"), set.get("a")?.name], [2, true, "a"]);
  await set.close();
  assertEquals(seen, ["a up h", "b up h", "a x", "b x", "b down", "a down"]);
  assertEquals([set.size, log.at(-1)], [0, "info: Removing Test plugin a"]);
});

Deno.test("PluginSet replaces a plugin by one with the same name, and keeps those without a name apart", async () => {
  const { set } = makeSet();
  const seen: string[] = [];
  await set.add({ teardown: () => void seen.push("old down") }, "a");
  await set.add({ setup: () => void seen.push("new up") }, "a");
  assertEquals(seen, ["old down", "new up"]);
  await set.start([{}, {}], undefined);
  assertEquals(set.size, 3);
  assertEquals(await set.remove("unknown"), undefined);
});

Deno.test("PluginSet logs what a plugin throws with its name, a repeated call once, and goes on", async () => {
  const { set, log } = makeSet();
  let calls = 0;
  const fail = () => {
    throw new RangeError("no");
  };
  const error = await set.add({ setup: fail, teardown: fail, happen: fail }, "bad");
  assertEquals((error as Error).message, "no");
  await set.add({ happen: () => Promise.reject(new Error("later")) as unknown as void }, "late");
  await set.add({ happen: () => void calls++ }, "good");
  for (let i = 0; i < 3; i++) set.call("happen");
  await Promise.resolve();
  await set.close();
  assertEquals(calls, 3);
  const errors = log.filter((line) => line.startsWith("error"));
  assertEquals(errors.length, 4, errors.join("\n"));
  for (const what of ["set up", `at "happen"`, "tear down"]) {
    assertMatch(errors.join("\n"), new RegExp(`Test plugin bad failed (to )?${what}: RangeError: no`));
  }
  assertMatch(errors.join("\n"), /Test plugin late failed at "happen": Error: later/);
});

Deno.test("PluginSet warns of a plugin that does not finish its setup, and of no other", async () => {
  const timers = new Set<() => void>();
  const timer = (_milliseconds: number, callback: () => void) => {
    timers.add(callback);
    return () => void timers.delete(callback);
  };
  const { set, log } = makeSet({ ...systemClock, timer });
  await set.add({ setup: () => Promise.resolve() }, "quick");
  assertEquals(timers.size, 0);
  const { promise, resolve } = Promise.withResolvers<void>();
  const adding = set.add({ setup: () => promise }, "slow");
  for (const callback of timers) callback();
  assertMatch(log.at(-1) ?? "", /^warning: Still waiting .* for Test plugin slow to set up/);
  resolve();
  assertEquals([await adding, timers.size], [undefined, 0]);
});

Deno.test("PluginSet.add waits no longer for a plugin that is removed before it is set up", async () => {
  const { set } = makeSet();
  const endless = () => new Promise<void>(() => {});
  const first = set.add({ setup: endless }, "a");
  const second = set.add({ setup: endless }, "a");
  await set.close();
  assertEquals((await first as Error).message, "The plugin was removed before it was set up");
  assertEquals((await second as Error).message, "The plugin was removed before it was set up");
});

Deno.test("PluginSet.close gives up on teardowns that never end, and tears the others down", async () => {
  const timers = new Set<() => void>();
  const timer = (_milliseconds: number, callback: () => void) => {
    timers.add(callback);
    return () => void timers.delete(callback);
  };
  const { set, log } = makeSet({ ...systemClock, timer });
  const seen: string[] = [];
  const endless = () => new Promise<void>(() => {});
  await set.add({ teardown: () => void seen.push("good down") }, "good");
  await set.add({ teardown: endless }, "stuck");
  await set.add({ teardown: endless }, "leaving");
  const removing = set.remove("leaving");
  const closing = set.close();
  for (const callback of [...timers]) callback();
  await closing;
  assertMatch(String(await removing), /did not end within 30 s/);
  assertEquals([seen, timers.size, set.isEmpty], [["good down"], 0, true]);
  assertMatch(log.join("\n"), /error: Test plugin stuck failed to tear down: .*did not end within 30 s/);
});

Deno.test("PluginSet.add sets up no plugin that is removed, replaced or closed meanwhile", async () => {
  const ends: readonly ((set: PluginSet<string, Plugin>) => Promise<unknown>)[] = [
    (set) => set.remove("a"),
    (set) => set.add({}, "a"),
    (set) => set.close(),
  ];
  for (const end of ends) {
    const { set } = makeSet();
    const making = Promise.withResolvers<Plugin>();
    const adding = set.add(making.promise, "a");
    assertEquals(set.isEmpty, false);
    await end(set);
    const kept = set.get("a");
    assertMatch(String(await adding), kept === undefined ? /removed before it was set up/ : /^undefined$/);
    making.resolve({ setup: () => {} });
    await making.promise;
    assertEquals(set.get("a"), kept);
  }
});

Deno.test("PluginSet keeps the latest of plugins that come while one of their name is torn down", async () => {
  const { set } = makeSet();
  const seen: string[] = [];
  const plugin = (which: string): Plugin => ({
    name: "a",
    setup: () => void seen.push(`${which} up`),
    teardown: () => void seen.push(`${which} down`),
  });
  const down = Promise.withResolvers<void>();
  await set.add({ teardown: () => down.promise }, "a");
  const older = set.add(plugin("older"), "a");
  const newer = set.add(plugin("newer"), "a");
  assertEquals(seen, [], "the one before may still hold a port");
  down.resolve();
  await Promise.all([older, newer]);
  await set.close();
  assertEquals(seen, ["newer up", "newer down"]);
});

Deno.test("PLUGIN accepts objects with an optional name", () => {
  for (const plugin of [{}, { name: "a" }, new (class A {})()]) assertEquals(PLUGIN.accepts(plugin), true);
  for (const other of [null, "a", [], () => {}, { name: "" }, { name: 1 }]) {
    assertEquals(PLUGIN.accepts(other), false);
  }
});

Deno.test("PluginSet.start leaves out what was replaced or removed while it waited for an earlier plugin", async () => {
  const { set } = makeSet();
  const seen: string[] = [];
  const plugin = (which: string): Plugin => ({ setup: () => void seen.push(which) });
  const slow = Promise.withResolvers<void>();
  const shipped = { a: plugin("old a"), b: plugin("b"), c: plugin("c") };
  const add = (name: string, one: Plugin) => set.add(one, name);
  const own = [{ name: "c", setup: () => slow.promise }, { ...plugin("own a"), name: "a" }];
  const starting = set.start(own, undefined, { shipped, add });
  await Promise.all([set.add(plugin("new a"), "a"), set.remove("b")]);
  slow.resolve();
  await starting;
  assertEquals(seen, ["new a", "c"]);
});

Deno.test("PluginSet sets no plugin up once it closes, as nothing would tear that down", async () => {
  const { set } = makeSet();
  const seen: string[] = [];
  const slow = Promise.withResolvers<void>();
  await set.add({ teardown: () => slow.promise }, "slow");
  const closing = set.close();
  assertEquals(await set.add({ setup: () => void seen.push("late up") }, "late"), undefined);
  slow.resolve();
  await closing;
  assertEquals([seen, set.isEmpty], [[], true]);
});
