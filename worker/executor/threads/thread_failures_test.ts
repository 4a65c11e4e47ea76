import { assert, assertEquals, assertMatch } from "@std/assert";
import type { FunctionHash } from "../../../protocol/messages/types/field_validators.ts";
import { encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import { decodeError } from "../../../protocol/values/errors/remote_error.ts";
import { deserializeValue } from "../../../protocol/values/serialize.ts";
import {
  type AnyFunction,
  failure,
  Harness,
  success,
} from "../../../tests/support/worker/executor_harness.ts";
import { LogWatch } from "../../../tests/support/logs.ts";

Deno.test("ThreadExecutor reports what a task threw", async () => {
  await using harness = await Harness.start();
  const outcome = await harness.fail(function explode(x: number) {
    throw new RangeError(`no ${x}`, { cause: new TypeError("inner") });
  }, [5]);
  const info = decodeError(outcome.error);
  assertEquals([info.name, info.message, info.cause?.name], ["RangeError", "no 5", "TypeError"]);
  assertEquals(outcome.exceptionText, `RangeError("no 5")`);
  assert(/explode \(task:explode\b.*:2:\d+\)/.test(outcome.tracebackText), outcome.tracebackText);
  assertEquals(
    decodeError((await harness.fail(async () => await Promise.reject(new Error("later")))).error).message,
    "later",
  );
  assertEquals(
    decodeError(
      (await harness.fail(() => {
        throw "a text";
      })).error,
    ).message,
    "a text",
  ); // deno-fmt-ignore-line
});

Deno.test("ThreadExecutor fails a task whose result is not serializable, with the path to the value", async () => {
  await using harness = await Harness.start();
  const outcome = await harness.fail(() => ({ rows: [1, () => 1] }));
  assertEquals(decodeError(outcome.error).name, "SerializationError");
  assert(outcome.exceptionText.includes("result.rows[1]"), outcome.exceptionText);
  assert(
    (await harness.fail(async () => await Promise.resolve(Symbol("s")))).exceptionText.includes("result"),
  );
  assertEquals(await harness.run(() => 1), 1, "the thread goes on");
});

Deno.test("ThreadExecutor fails a task whose arguments, references or function are not there", async () => {
  await using harness = await Harness.start();
  const noResult = await harness.fail((x: unknown) => x, [null], { key: "k", references: [["gone", 0]] });
  assert(
    noResult.exceptionText.includes(`the result of task \\"gone\\" was not given`),
    noResult.exceptionText,
  );
  const noPlace = await harness.fail((x: unknown) => x, [null], {
    references: [["a", 3]],
    results: { a: 1 },
  });
  assert(noPlace.exceptionText.includes("there is no args[3]"), noPlace.exceptionText);
  const request = { ...harness.request(() => 1, [], { key: "f" }), functionHash: "unknown" as FunctionHash };
  harness.executor.execute([request]);
  assert(failure(await harness.outcome("f")).exceptionText.includes("was not given its function unknown"));
  const broken = { ...harness.request(() => 1, [], { key: "b" }), functionHash: "broken" as FunctionHash };
  harness.executor.addFunction(
    "broken" as FunctionHash,
    encodeMsgpack({ kind: "source", name: "b", source: "nope(" }),
  );
  harness.executor.execute([broken]);
  assert(
    failure(await harness.outcome("b")).exceptionText.includes(`Cannot load function \\"b\\": SyntaxError`),
  );
});

Deno.test("ThreadExecutor fails the task that ended its thread, and runs the others on a new one", async (t) => {
  const ends: Readonly<Record<string, AnyFunction>> = {
    "Deno.exit": () => Deno.exit(3),
    "process.exit": () => process.exit(3),
  };
  for (const [name, end] of Object.entries(ends)) {
    await t.step(name, async () => {
      await using harness = await Harness.start();
      const batch = [
        harness.request(() => "before", [], { key: "before" }),
        harness.request(end, [], { key: "end" }),
        harness.request(() => "after", [], { key: "after" }),
      ];
      harness.executor.execute(batch);
      const outcome = failure(await harness.outcome("end"));
      assertEquals(decodeError(outcome.error).name, "ThreadEndedError");
      assertEquals(
        decodeError(outcome.error).message,
        `Cannot finish task "end": its thread ended (code 3): a task must not call Deno.exit, process.exit or close`,
      );
      for (const key of ["before", "after"]) {
        assertEquals(deserializeValue(success(await harness.outcome(key)).result), key);
      }
    });
  }
});

Deno.test("ThreadExecutor fails the task that imports a module which ends the thread", async (t) => {
  await using harness = await Harness.start();
  const load = async (text: string) => (await import(`data:text/javascript,${text}`)).default as unknown;
  for (const [end, code] of [["Deno.exit(3)", 3], ["process.exit(4)", 4], ["close()", 0]] as const) {
    await t.step(end, async () => {
      const { name, message } = decodeError((await harness.fail(load, [`${end}; export default 1`])).error);
      assertEquals(name, "ThreadEndedError");
      assert(message.includes(`its thread ended (code ${code})`), message);
    });
  }
});

Deno.test("ThreadExecutor leaves AbortSignal.timeout as it is to tasks that throw nothing", async () => {
  await using harness = await Harness.start();
  const wait = async () => {
    const signal = AbortSignal.timeout(1);
    const before = signal.aborted;
    await new Promise((resolve) => signal.onabort = resolve);
    return [before, signal.reason instanceof DOMException, signal.reason.name, AbortSignal.timeout.name];
  };
  assertEquals(await harness.run(wait, []), [false, true, "TimeoutError", "timeout"]);
  assertEquals(decodeError((await harness.fail(() => AbortSignal.timeout(-1))).error).name, "TypeError");
});

Deno.test("ThreadExecutor does not fail a task for an exit that an earlier one has left behind", async () => {
  using _log = new LogWatch();
  await using harness = await Harness.start();
  await harness.run(() => {
    new Promise((exit) => Object.assign(globalThis, { exit })).then(() => Deno.exit(1));
  });
  const next = () => {
    const exit = Reflect.get(globalThis, "exit");
    return exit === undefined ? "ran" : new Promise(exit);
  };
  assertEquals(await harness.run(next), "ran");
});

Deno.test("ThreadExecutor fails a task that runs out of memory alone", async () => {
  await using harness = await Harness.start({ heapBytes: 2 ** 25 });
  const hog = (n: number) => {
    const kept: unknown[] = [];
    for (let i = 0; i < n; i++) kept.push({ i, text: `text ${i}` });
    return kept.length;
  };
  const outcome = await harness.fail(hog, [1e9], { key: "hog" });
  assert(
    decodeError(outcome.error).message.includes(
      'its thread ran out of memory: "distributed.worker.thread-heap" is 32 MiB',
    ),
  );
  assertEquals(await harness.run(hog, [10]), 10);
});

/** A task that asks for 200 TB, which no system grants. */
function allocateTooMuch(kind: "Float64Array" | "ArrayBuffer"): string {
  try {
    return `${new globalThis[kind](25e12 * (kind === "ArrayBuffer" ? 8 : 1)).byteLength} bytes`;
  } catch (error) {
    return (error as Error).name;
  }
}

Deno.test("A failed allocation ends a thread with advice that names it, and is a RangeError in a process", async () => {
  await using threads = await Harness.start();
  await using processes = await Harness.startProcesses();
  for (const kind of ["Float64Array", "ArrayBuffer"]) {
    const { message } = decodeError((await threads.fail(allocateTooMuch, [kind])).error);
    assertMatch(message, /typed array or buffer could not be allocated.*executor: "processes".*RangeError/);
    assertEquals(await threads.run((n: number) => new Float64Array(n).length, [10]), 10);
    assertEquals(await processes.run(allocateTooMuch, [kind]), "RangeError");
  }
});

Deno.test("ThreadExecutor has loops that make arrays call a function from time to time, for V8 to end them", async () => {
  await using harness = await Harness.start();
  const wait = () => {
    const flag = (globalThis as unknown as { dask_stop_flag: Int32Array }).dask_stop_flag;
    while (Atomics.load(flag, 2) === 0); // until the executor requests a heap check
    const row = new Array(3);
    return [row.length, Atomics.load(flag, 2)]; // the function was called
  };
  assertEquals(await harness.run(wait, []), [3, 0]);
});

Deno.test("ThreadExecutor fails an asynchronous task that runs out of memory after an await", async () => {
  await using harness = await Harness.start({ heapBytes: 2 ** 25 });
  const hog = async (n: number) => {
    await Promise.resolve();
    const kept: unknown[] = [];
    for (let i = 0; i < n; i++) kept.push({ i, text: `text ${i}` });
    return kept.length;
  };
  const outcome = await harness.fail(hog, [1e9], { key: "hog" });
  assert(
    decodeError(outcome.error).message.includes(
      'its thread ran out of memory: "distributed.worker.thread-heap" is 32 MiB',
    ),
  );
  assertEquals(await harness.run(hog, [10]), 10);
});

Deno.test("ThreadExecutor fails a running asynchronous task with its uncaught error", async () => {
  await using harness = await Harness.start();
  const failing: Readonly<Record<string, AnyFunction>> = {
    timer: () => new Promise(() => setTimeout(() => JSON.parse("{"), 1)),
    interval: () =>
      new Promise(() => {
        const timer: ReturnType<typeof setInterval> = setInterval(
          () => JSON.parse(`{${clearInterval(timer)}`),
          1,
        );
      }),
    immediate: () => new Promise(() => setImmediate(() => JSON.parse("{"))),
    microtask: () => new Promise(() => queueMicrotask(() => JSON.parse("{"))),
    "listener of a time-out": () =>
      new Promise(() => AbortSignal.timeout(1).addEventListener("abort", () => JSON.parse("{"))),
    "listener of a signal that follows a time-out": () =>
      new Promise(() => AbortSignal.any([AbortSignal.timeout(1)]).onabort = () => JSON.parse("{")),
    "timer of Node's": async () => {
      const timers = await import("node:timers");
      return new Promise(() => timers.setTimeout(() => JSON.parse("{"), 1));
    },
    "immediate of Node's": async () => {
      const timers = await import("node:timers");
      return new Promise(() => timers.setImmediate(() => JSON.parse("{")));
    },
    "callback of Node's": async () => {
      const { stat } = await import("node:fs");
      return new Promise(() => stat(".", () => JSON.parse("{")));
    },
    "promise that nobody awaits": async () => {
      (async () => void JSON.parse(await "{"))();
      await new Promise((resolve) => setTimeout(resolve, 60_000)); // keeps the task running until the error
    },
  };
  for (const [name, fail] of Object.entries(failing)) {
    const outcome = await harness.fail(fail, [], { key: name });
    assertEquals([name, decodeError(outcome.error).name], [name, "SyntaxError"]);
  }
  assertEquals(await harness.run((x: number) => x, [1]), 1);
});

Deno.test("ThreadExecutor fails a task with its uncaught error regardless of earlier runs and listeners", async () => {
  await using harness = await Harness.start({ nthreads: 1 });
  const load = (isCached: boolean) => {
    process.on("uncaughtException", () => {});
    return isCached ? 1 : new Promise(() => setTimeout(() => JSON.parse("{"), 0));
  };
  assertEquals(await harness.run(load, [true]), 1);
  const outcome = await harness.fail(load, [false]);
  assertEquals(decodeError(outcome.error).name, "SyntaxError");
});

Deno.test("ThreadExecutor refuses chdir in a task, and suggests alternatives", async () => {
  await using harness = await Harness.start();
  const here = Deno.cwd();
  const outcome = await harness.fail(() => Deno.chdir("/"));
  assertMatch(outcome.exceptionText, /^NotSupported\("Cannot change the working directory in a task/);
  assertEquals(Deno.cwd(), here);
});

Deno.test("ThreadExecutor names the task that threw outside of its promise, if that can be known", async () => {
  using log = new LogWatch();
  await using harness = await Harness.start();
  await harness.run(() => void Promise.reject(new Error("unhandled")), [], { key: "stray" });
  await log.line(
    /Uncaught error in thread 1, thrown by task "stray" outside its promise: Error: unhandled/,
  );
  await harness.run(() => void setTimeout(() => Promise.reject(new Error("late")), 0), [], { key: "ended" });
  await log.line(/thrown by task "ended" outside its promise: Error: late/);
  const frames = log.lines.filter((line) => /^\s+at /.test(line));
  assert(frames.length > 0 && !frames.some((line) => line.includes("/worker/")), frames.join("\n"));
});

Deno.test("ThreadExecutor shows functions that errors quote as they were written", async () => {
  await using harness = await Harness.start();
  const quote = () => {
    const inner = () => {
      for (;;) break;
    };
    throw new TypeError(`${inner} is no data`, { cause: inner });
  };
  const outcome = await harness.fail(quote, []);
  const { message, stack, cause } = decodeError(outcome.error);
  const refusal = await harness.fail(() => structuredClone(() => 1), []); // V8 itself quotes that one
  assertMatch(decodeError(refusal.error).message, /^\(\) ?=> ?1 could not be cloned\.$/);
  for (const text of [message, stack, cause?.message, outcome.exceptionText, outcome.tracebackText]) {
    assertMatch(text ?? "", /for ?\(;;\)/);
    assertEquals(text?.includes("dask_stop"), false, text);
  }
});

Deno.test("ThreadExecutor blames no other task for what one threw outside of its promise", async () => {
  using log = new LogWatch();
  await using harness = await Harness.start({ nthreads: 1 });
  const leave = (isBad: boolean, wait: boolean) => {
    if (isBad) {
      setTimeout(() => {
        throw new Error("late");
      }, 0);
    }
    return wait ? new Promise((resolve) => process.once("uncaughtException", () => resolve(1))) : undefined;
  };
  await harness.run(leave, [false, false], { key: "short" }); // now no promise is expected
  harness.executor.execute([
    harness.request(leave, [true, false], { key: "guilty" }),
    harness.request(leave, [false, true], { key: "innocent" }),
  ]);
  assertMatch(await log.line(/Error: late/), /thrown by task "guilty" outside its promise/);
  await harness.outcome("innocent");
});

Deno.test("ThreadExecutor fails a task whose error can't be inspected, and keeps its thread", async () => {
  await using harness = await Harness.start({ nthreads: 1 });
  const hide = () => {
    throw Object.defineProperty(new Error("hidden"), "name", {
      get() {
        throw new Error("no name");
      },
    });
  };
  await harness.run(() => void Object.assign(globalThis, { mark: 1 }));
  await harness.fail(hide);
  assertEquals(await harness.run(() => (globalThis as { mark?: number }).mark), 1);
});

Deno.test("ThreadExecutor survives what a task leaves behind", async () => {
  await using harness = await Harness.start();
  const outcome = await harness.run(() => {
    setTimeout(() => {
      throw new Error("late");
    }, 0);
    Promise.reject(new Error("unhandled"));
    return 1;
  });
  assertEquals(outcome, 1);
  const threads = await harness.run(async () => {
    await new Promise((resolve) => setTimeout(resolve, 5));
    return 2;
  });
  assertEquals(threads, 2);
});
