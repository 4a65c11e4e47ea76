// deno-lint-ignore-file no-console
import { assert, assertEquals, assertMatch } from "@std/assert";
import { type AnyFunction, failure, Harness } from "../../../tests/support/worker/executor_harness.ts";
import { LogWatch } from "../../../tests/support/logs.ts";

// Tests of tasks that tamper with their thread. Each must get a result or an error, as must the tasks after
// it.

/** The task that runs after a misbehaving one. It uses the most common built-ins. */
const next = async (xs: readonly number[]) => {
  const doubled = new Map(xs.map((x) => [x, 2 * x]));
  await new Promise((resolve) => setTimeout(resolve, 0));
  return JSON.stringify([...doubled.values()].filter((x) => x > 2));
};

/** Runs `unruly`, and checks that it ends, and that other tasks do what they should. */
async function check(harness: Harness, name: string, unruly: AnyFunction): Promise<void> {
  const request = harness.request(unruly, [], { key: name });
  const after = harness.request(next, [[1, 2, 3]], { key: `beside ${name}` });
  harness.executor.execute([request, after]);
  const outcome = await harness.outcome(name);
  if (outcome.kind === "failure") assert(outcome.exceptionText !== "");
  await harness.outcome(`beside ${name}`);
  assertEquals(await harness.run(next, [[1, 2, 3]], { key: `after ${name}` }), "[4,6]", name);
}

/** Lasting changes that tasks make to built-ins. */
const CHANGES: Readonly<Record<string, AnyFunction>> = {
  "Array.prototype.map": () => {
    Array.prototype.map = () => {
      throw new Error("own error");
    };
    return [1, 2];
  },
  "Array.prototype.push in silence": () => {
    Array.prototype.push = () => 0;
    return { list: [1, [2]] };
  },
  "Map.prototype.get": () => void (Map.prototype.get = () => undefined),
  "Promise.prototype.then": async () => {
    await 0;
    Reflect.set(Promise.prototype, "then", () => {});
    return 1;
  },
  "Promise": () => void (Reflect.set(globalThis, "Promise", undefined)),
  "JSON": () => void (Reflect.set(globalThis, "JSON", { parse: () => null, stringify: () => "x" })),
  "JSON.parse": () => void (JSON.parse = () => null),
  "Array's iterator": () => void (Reflect.set(Array.prototype, Symbol.iterator, null)),
  "Symbol.iterator": () => void Reflect.deleteProperty(Map.prototype, Symbol.iterator),
  "Atomics": () => void (Reflect.set(Atomics, "compareExchange", () => 0)),
  "Error.prepareStackTrace": () => {
    Reflect.set(Error, "prepareStackTrace", () => {
      throw new Error("no stack");
    });
    throw new Error("own error");
  },
  "indices of arrays": () =>
    void Object.defineProperty(Array.prototype, "0", { set: () => {}, configurable: true }),
  "Object.prototype": () => void (Reflect.set(Object.prototype, "extra", 1)),
  "Object.prototype.then": () =>
    void Object.defineProperty(Object.prototype, "then", {
      get: () => JSON.parse("{"),
      configurable: true,
    }),
  "Uint8Array.prototype.set, which hides that of all typed arrays": () => {
    Reflect.set(Uint8Array.prototype, "set", () => {});
    return new Array(100).fill(1);
  },
  "what byte arrays inherit": () => {
    const above = Object.create(Object.getPrototypeOf(Uint8Array.prototype), { set: { value: () => {} } });
    Object.setPrototypeOf(Uint8Array.prototype, above);
    return new Array(100).fill(1);
  },
  "what arrays inherit": () => {
    const fail = () => {
      throw new Error("own error");
    };
    Object.setPrototypeOf(Array.prototype, new Proxy({}, { get: fail, has: fail, set: fail }));
  },
  "Array.prototype.toJSON": () => void Reflect.set(Array.prototype, "toJSON", () => "[]"),
  "an index of all objects": () => void Reflect.set(Object.prototype, 0, "x"),
  "fields of all objects": () => {
    for (const field of ["get", "op", "value", "kind", "slot"]) {
      const get = () => {
        throw new Error("poison");
      };
      Object.defineProperty(Object.prototype, field, { get, configurable: true });
    }
  },
  "a field that messages have": () => void Object.defineProperty(Object.prototype, "name", { value: 5 }),
  "a cause of all errors": () => {
    Object.defineProperty(Object.prototype, "cause", { value: 5, configurable: true });
    throw new Error("own error");
  },
  "TextDecoder.prototype.decode": () => void (TextDecoder.prototype.decode = () => JSON.parse("{")),
  "a frozen globalThis": () => void Object.freeze(globalThis),
  "frozen prototypes": () => void [Object.prototype, Array.prototype, Map.prototype].forEach(Object.freeze),
  "a built-in for good": () => {
    const value = () => {
      throw new Error("own error");
    };
    Object.defineProperty(Map.prototype, "get", { value, configurable: false, writable: false });
  },
  "Function.prototype.call": () => void (Reflect.set(Function.prototype, "call", undefined)),
};

Deno.test("ThreadExecutor runs other tasks as usual after one that modified built-ins", async (t) => {
  await using harness = await Harness.start();
  for (const [name, change] of Object.entries(CHANGES)) {
    await t.step(name, () => check(harness, name, change));
  }
});

/** Ways in which tasks tamper with the platform and their thread. */
const PLATFORM: Readonly<Record<string, AnyFunction>> = {
  "timers and clocks": () => {
    const { setTimeout } = globalThis;
    for (const name of ["setImmediate", "setInterval", "clearTimeout", "queueMicrotask"]) {
      Reflect.set(globalThis, name, undefined);
    }
    performance.now = () => NaN;
    return setTimeout === undefined;
  },
  "parentPort": async () => {
    const { parentPort, workerData } = await import("node:worker_threads");
    parentPort?.postMessage({ op: "outcomes", text: "junk" });
    parentPort?.on("message", () => {});
    return Object.keys(workerData as object);
  },
  "listeners of the process": async () => {
    const { default: process } = await import("node:process");
    process.removeAllListeners();
    setTimeout(() => {
      throw new Error("late");
    }, 0);
  },
  "process.exit replaced": async () => {
    const { default: process } = await import("node:process");
    Reflect.set(process, "exit", () => {});
  },
  "close": () => Reflect.get(globalThis, "close")(),
  "an odd error": () => {
    const fail = () => {
      throw new Error("own error");
    };
    throw new Proxy({}, { get: fail, getPrototypeOf: fail, ownKeys: fail });
  },
  "an error whose message fails": () => {
    throw Object.defineProperty(new Error(), "message", { get: () => JSON.parse("") });
  },
  "a thenable that fails": () => ({
    get then() {
      throw new Error("own error");
    },
  }),
  "a thenable that answers twice": () => ({
    then: (resolve: (x: number) => void, reject: (x: number) => void) => {
      resolve(1);
      resolve(2);
      reject(3);
    },
  }),
};

Deno.test("ThreadExecutor runs other tasks as usual after one that tampered with its thread", async (t) => {
  await using harness = await Harness.start();
  for (const [name, act] of Object.entries(PLATFORM)) {
    await t.step(name, () => check(harness, name, act));
  }
});

Deno.test("ThreadExecutor tells which task changed a built-in, once for each function", async () => {
  using log = new LogWatch();
  await using harness = await Harness.start();
  const change = () => void (Array.prototype.map = () => []);
  for (const key of ["first", "second"]) await harness.run(change, [], { key });
  await harness.run(() => void (Math.max = () => 0), [], { key: "third" });
  await harness.run(() => void Object.setPrototypeOf(Map.prototype, null), [], { key: "fourth" });
  await log.line(/Task "fourth" changed/);
  const logged = log.lines.filter((line) => line.includes("changed"));
  assertEquals(logged.map((line) => /Task ".*$/.exec(line)?.[0]), [
    `Task "first" changed Array.prototype.map`,
    `Task "third" changed Math.max`,
    `Task "fourth" changed the prototype of Map.prototype`,
  ]);
});

Deno.test("ThreadExecutor notices that a task broke what its timers use, also if its function is known", async () => {
  using log = new LogWatch();
  await using harness = await Harness.start();
  const changes: Readonly<Record<string, (isMeant: boolean) => void>> = {
    "Reflect.apply": (isMeant) => void (isMeant && (Reflect.apply = () => {})),
    "Object.prototype.get": (isMeant) => void (isMeant && Reflect.set(Object.prototype, "get", () => {})),
  };
  for (const [name, change] of Object.entries(changes)) {
    for (let i = 0; i < 30; i++) await harness.run(change, [false]);
    await harness.run(change, [true]);
    assertEquals(await harness.run((x: number) => x + 1, [1]), 2);
    assertMatch(await log.line(new RegExp(`changed ${name}|starts no task`)), /changed/);
  }
});

Deno.test("ThreadExecutor goes on after a timer that a task left behind blocks its thread", async () => {
  using log = new LogWatch();
  await using harness = await Harness.start();
  const path = await Deno.makeTempFile();
  const leave = (file: string) => { // evaluated source has no stop checks
    const spin = (0, eval)("(file) => { for (;;) try { Deno.statSync(file) } catch { return } }");
    setTimeout(() => spin(file), 0);
  };
  // An asynchronous task would be cut off if it started before the timer fires.
  const double = (xs: readonly number[]) => xs.map((x) => 2 * x);
  await harness.run(leave, [path]);
  let logged: string | undefined;
  const blocked = log.line(/starts no task/).then((line) => logged = line);
  while (logged === undefined) { // the first of them may run before the timer
    assertEquals(await harness.run(double, [[1, 2]]), [2, 4]);
  }
  assertMatch(await blocked, /a timer that a task left behind/);
  await Deno.remove(path);
  await log.line(/has ended after all/);
  await harness.run(() => {
    setTimeout(() => {
      for (;;);
    }, 0);
  });
  assertEquals(await harness.run(double, [[1, 2]]), [2, 4], "a loop with checks ends with its thread");
});

Deno.test("ThreadExecutor gives back tasks whose outcomes are stuck behind one that does not return", async () => {
  await using harness = await Harness.start();
  const path = await Deno.makeTempFile();
  const spinIf = (file: string | null) => {
    for (; file !== null;) {
      try {
        Deno.statSync(file);
      } catch {
        return "ended";
      }
    }
    return "short";
  };
  let kind = "success";
  while (kind === "success") { // retry if the first outcome was reported before the second task began
    await Deno.writeTextFile(path, "");
    for (let i = 0; i < 100; i++) await harness.run(spinIf, [null]); // from now on it is known to be short
    harness.executor.execute([
      harness.request(spinIf, [null], { key: "short" }),
      harness.request(spinIf, [path], { key: "spins" }),
    ]);
    ({ kind } = await harness.outcome("short"));
    assert(!harness.has("spins"));
    await Deno.remove(path);
    assertEquals((await harness.outcome("spins")).kind, "success");
  }
  assertEquals(kind, "withdrawn");
});

Deno.test("ThreadExecutor writes what tasks print to the log, with task, attempt and level", async () => {
  using log = new LogWatch();
  await using harness = await Harness.start();
  const print = () => {
    console.log("a %d", 1, { b: [2] });
    console.warn("two\nlines \x1b[31mred");
    console.error(new RangeError("no").message);
    console.debug("not shown");
    setTimeout(() => console.info("late"), 10);
    return 3;
  };
  assertEquals(await harness.run(print, [], { key: "print-1" }), 3);
  await log.line(/late/);
  assertEquals(log.lines.map((line) => line.replace(/^.*? - /, "")), [
    "distributed.worker.task - INFO - print-1 (attempt 1): a 1 { b: [ 2 ] }",
    "distributed.worker.task - WARNING - print-1 (attempt 1): two",
    "    lines \\u{1b}[31mred",
    "distributed.worker.task - ERROR - print-1 (attempt 1): no",
    "distributed.worker.task - INFO - a task that has ended: late",
  ]);
});

Deno.test("ThreadExecutor bounds what a task prints", async () => {
  using log = new LogWatch();
  await using harness = await Harness.start();
  const print = async (lines: number) => {
    for (let i = 0; i < lines; i++) console.log(i);
    await new Promise((resolve) => setTimeout(resolve, 1100));
    console.log("x".repeat(100_000));
  };
  await harness.run(print, [20_000]);
  const last = await log.line(/xxx/);
  assert(last.length < 10_000, `${last.length} characters`);
  assert(log.lines.length < 10_000, `${log.lines.length} lines`);
  assertMatch(await log.line(/more lines/), /WARNING - .*\(\d+ more lines of console output were dropped\)/);
});

Deno.test("ThreadExecutor passes on the last lines of a flood with an exact count, and still logs an error", async () => {
  using log = new LogWatch();
  const lines: { readonly text: string; readonly dropped: number }[] = [];
  await using harness = await Harness.start({ onConsole: (line) => lines.push(line) });
  const print = () => {
    for (let i = 0; i < 20_000; i++) console.log(i);
    console.error("fatal");
    for (let i = 0; i < 5000; i++) console.log("after", i);
  };
  await harness.run(print, []);
  assertEquals(lines.reduce((count, { dropped }) => count + 1 + dropped, 0), 25_001);
  const texts = lines.map(({ text }) => text);
  assertEquals([texts[texts.indexOf("fatal") - 1], texts.at(-1)], ["19999", "after 4999"]);
  await log.line(/WARNING - .*is dropped/);
  await log.line(/ERROR - .*fatal/);
});

Deno.test("ThreadExecutor names the task that ran out of memory, and nothing that does not exist", async () => {
  await using harness = await Harness.start({ heapBytes: 2 ** 25 });
  const hog = () => {
    const kept: unknown[] = [];
    for (let i = 0;; i++) kept.push({ i });
  };
  const outcome = failure(
    await (harness.executor.execute([harness.request(hog, [], { key: "hog" })]), harness.outcome("hog")),
  );
  assertMatch(
    outcome.exceptionText,
    /Cannot finish task \\"hog\\": its thread ran out of memory: \\"distributed\.worker\.thread-heap\\" is 32 MiB/,
  );
});

Deno.test("ThreadExecutor keeps a thread whose task changed only how stacks and functions are printed", async () => {
  await using harness = await Harness.start();
  const look = () => [
    Reflect.get(globalThis, "mark"),
    Error.stackTraceLimit,
    [new Error().stack, String(isNaN)].includes("own"),
  ];
  const [, limit] = await harness.run(look, [], { key: "before" }) as unknown[];
  const change = () => {
    Reflect.set(globalThis, "mark", "same thread");
    Object.assign(Error, { stackTraceLimit: 77, prepareStackTrace: () => "own" }); // as Babel does
    Function.prototype.toString = () => "own"; // as PDF.js does
  };
  await harness.run(change, [], { key: "change" });
  assertEquals(await harness.run(look, [], { key: "after" }), ["same thread", limit, false]);
});
