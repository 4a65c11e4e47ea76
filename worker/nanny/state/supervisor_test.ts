import { assertEquals } from "@std/assert";
import { type NannyEffect, type NannyStimulus, Supervisor } from "./supervisor.ts";

const OPTIONS = { terminate: 0.95, hangSeconds: 3 };
const UP = { op: "up", memoryLimit: 1000 } as const;
const ALIVE = { op: "alive", memory: 1 } as const;
const TICK = { op: "tick" } as const;
const KILLED = { op: "exit", code: 137, signal: "SIGKILL" } as const;

/** A supervisor after some stimuli; `feed` sends more, and returns their effects except for log lines. */
function supervise(...stimuli: NannyStimulus[]): { feed(...stimuli: NannyStimulus[]): unknown[] } {
  const supervisor = new Supervisor(OPTIONS);
  const feed = (...some: NannyStimulus[]) => {
    return some.flatMap((one) => supervisor.handle(one)).filter(({ op }) => op !== "log").map(short);
  };
  feed({ op: "start" }, ...stimuli);
  return { feed };
}

function short(effect: NannyEffect): string {
  if (effect.op === "end") return `end ${effect.code}`;
  if (effect.op === "ask-to-close") return effect.isGraceful ? "ask gracefully" : "ask";
  return effect.op;
}

function exit(code: number): NannyStimulus {
  return { op: "exit", code, signal: null };
}

function ticks(count: number): NannyStimulus[] {
  return Array<NannyStimulus>(count).fill(TICK);
}

Deno.test("Supervisor starts a process, and another one when it dies", () => {
  assertEquals(new Supervisor(OPTIONS).handle({ op: "start" }), [
    { op: "spawn", isReplacement: false, followsSignalled: false },
  ]);
  for (
    const end of [KILLED, exit(0), exit(4), exit(139), { op: "exit", code: 129, signal: "SIGHUP" } as const]
  ) {
    assertEquals(supervise(UP).feed(end), ["spawn"]);
  }
});

Deno.test("Supervisor marks a process as a replacement, and notes whether its predecessor got a signal", () => {
  const supervisor = new Supervisor(OPTIONS);
  const spawned = (...stimuli: readonly NannyStimulus[]) =>
    stimuli.flatMap((one) => supervisor.handle(one)).filter(({ op }) => op === "spawn");
  const spawn = { op: "spawn", isReplacement: true } as const;
  spawned({ op: "start" }, UP);
  assertEquals(spawned({ op: "signalled" }, exit(0)), [{ ...spawn, followsSignalled: true }]);
  assertEquals(spawned(UP, exit(0)), [{ ...spawn, followsSignalled: false }]);
});

Deno.test("Supervisor backs off from a crash loop, until a worker stays up", () => {
  const { feed } = supervise(UP);
  const pauses = [0, 2, 4, 8, 16, 32, 60, 60];
  for (const pause of pauses) {
    if (pause === 0) assertEquals(feed(KILLED), ["spawn"]);
    else {
      assertEquals(feed(KILLED, ...ticks(pause - 1)), []);
      assertEquals(feed(TICK), ["spawn"]);
    }
    feed(UP, ALIVE);
  }
  for (let i = 0; i < 60; i++) assertEquals(feed(TICK, ALIVE), []);
  assertEquals(feed(KILLED), ["spawn"]);
});

Deno.test("Supervisor exits with the worker's code after a failed start, a usage error or a lost scheduler", () => {
  for (const code of [1, 2, 3]) {
    const { feed } = code === 1 ? supervise() : supervise(UP);
    assertEquals(feed(exit(code)), [`end ${code}`]);
    assertEquals(feed({ op: "restart", reason: "late" }, TICK, KILLED), []);
  }
});

Deno.test("Supervisor exits with 0 after the worker was closed permanently", () => {
  assertEquals(supervise(UP, { op: "leaving" }).feed(exit(0)), ["end 0"]);
});

Deno.test("Supervisor kills a process that sends no heartbeats, and starts another", () => {
  const { feed } = supervise(UP, ALIVE);
  assertEquals(feed(...ticks(3), ALIVE, ...ticks(3)), []);
  assertEquals(feed(TICK), ["kill"]);
  assertEquals(feed(KILLED), ["spawn"]);
});

Deno.test("Supervisor allows ten minutes for loading modules before the first heartbeat", () => {
  const { feed } = supervise();
  assertEquals(feed(...ticks(600)), []);
  assertEquals(feed(TICK), ["kill"]);
});

Deno.test("Supervisor kills a process that uses too much memory, if there is a limit", () => {
  const { feed } = supervise(UP);
  assertEquals(feed({ op: "alive", memory: 950 }), []);
  assertEquals(feed({ op: "alive", memory: 951 }, { op: "alive", memory: 952 }), ["memory-exceeded"]);
  assertEquals(feed(KILLED), ["spawn"]);
  assertEquals(feed({ op: "alive", memory: 2000 }), []); // the limit is not known yet
  assertEquals(feed({ op: "up", memoryLimit: 0 }, { op: "alive", memory: 1e12 }), []);
});

Deno.test("Supervisor restarts on demand: asks first, then kills, and starts another at once", () => {
  const restart = { op: "restart", reason: "test" } as const;
  const { feed } = supervise(UP);
  assertEquals(feed(restart, restart), ["ask"]);
  assertEquals(feed({ op: "leaving" }, exit(0)), ["spawn"]);
  assertEquals(feed(UP, restart, ...ticks(3)), ["ask"]);
  assertEquals(feed(TICK), ["kill"]);
  assertEquals(feed(KILLED), ["spawn"]);
  feed(KILLED, KILLED); // the next start is delayed by the back-off
  assertEquals(feed(restart), ["spawn"]);
});

Deno.test("Supervisor exits with 0 when asked to close, however the worker exits, and does not restart it", () => {
  const close = { op: "close", isGraceful: true } as const;
  for (const end of [exit(0), exit(1), exit(3), KILLED]) {
    const { feed } = supervise(UP);
    assertEquals(feed(close), ["ask gracefully"]);
    assertEquals(feed({ op: "restart", reason: "late" }), []);
    assertEquals(feed(end), ["end 0"]);
  }
  const { feed } = supervise(UP, KILLED, KILLED);
  assertEquals(feed(close), ["end 0"]);
});

Deno.test("Supervisor allows 15 seconds for a graceful close, and 4 after a second request", () => {
  const { feed } = supervise(UP);
  assertEquals(feed({ op: "close", isGraceful: true }, ...ticks(14)), ["ask gracefully"]);
  assertEquals(feed(TICK), ["kill"]);
  const { feed: other } = supervise(UP);
  assertEquals(
    other({ op: "close", isGraceful: true }, { op: "close", isGraceful: false }, ...ticks(3)),
    ["ask gracefully", "ask"],
  );
  assertEquals(other(TICK), ["kill"]);
});

Deno.test("Supervisor ignores the worker's exit code after a requested restart", () => {
  const restart = { op: "restart", reason: "test" } as const;
  assertEquals(supervise(UP, restart).feed(exit(1)), ["spawn"]);
  const { feed } = supervise(restart, UP); // it came up too late
  assertEquals(feed(...ticks(4)), ["kill"]);
  // The signal takes precedence over the exit code.
  assertEquals(supervise(UP).feed({ op: "exit", code: 1, signal: "SIGABRT" }), ["spawn"]);
});

Deno.test("Supervisor logs what happened and what it does", () => {
  const logOf = (...stimuli: NannyStimulus[]) => {
    const supervisor = new Supervisor(OPTIONS);
    const effects = [{ op: "start" } as const, UP, ...stimuli].flatMap((one) => supervisor.handle(one));
    return effects.flatMap((effect) => effect.op === "log" ? [`${effect.level}: ${effect.text}`] : []);
  };
  assertEquals(logOf(KILLED, exit(5)), [
    "warning: Worker process was killed by SIGKILL",
    "warning: Restarting worker",
    "warning: Worker process exited with status 5",
    "warning: Restarting worker in 2 s: it died 2 times in a row",
  ]);
  assertEquals(logOf(KILLED, UP, exit(0)).slice(2), ["info: Restarting worker"]); // its lifetime was over
  assertEquals(logOf(exit(3)), ["error: Worker exited with code 3, and will not be restarted"]);
  assertEquals(logOf(ALIVE, ...ticks(4)), ["warning: Worker sent no heartbeat for 3 s. Restarting..."]);
  assertEquals(logOf({ op: "restart", reason: "why" }, exit(0)), [
    "info: Nanny asking worker to close. Reason: why",
  ]);
  assertEquals(logOf({ op: "close", isGraceful: false }, ...ticks(4), KILLED), [
    "info: Nanny asking worker to close. Reason: nanny-close",
    "warning: Worker process still alive after it was told to close, killing",
  ]);
});

Deno.test("Supervisor spawns no process before the start stimulus", () => {
  const supervisor = new Supervisor(OPTIONS);
  for (const early of [...ticks(3), { op: "restart", reason: "early" } as const]) {
    assertEquals(supervisor.handle(early), []);
  }
  assertEquals(supervisor.handle({ op: "start" }).map(short), ["spawn"]);
});

Deno.test("Supervisor counts exit code 0 as a death if the worker never registered", () => {
  const { feed } = supervise();
  assertEquals(feed(exit(0)), ["spawn"]);
  assertEquals(feed(exit(0), TICK), []);
  assertEquals(feed(TICK), ["spawn"]);
  assertEquals(feed(UP, exit(0), UP, exit(0)), ["spawn", "spawn"], "as at the end of a short lifetime");
});

Deno.test("Supervisor counts exit code 1 as a crash if the worker had registered", () => {
  assertEquals(supervise(UP).feed(exit(1)), ["spawn"]);
});

Deno.test("Supervisor retries with back-off if a respawn fails for lack of system resources", () => {
  const refused = { op: "spawn-failed", reason: "No room", mayPass: true } as const;
  const supervisor = new Supervisor(OPTIONS);
  for (const one of [{ op: "start" }, UP, KILLED] as const) supervisor.handle(one);
  assertEquals(supervisor.handle(refused), [{
    op: "log",
    level: "error",
    text: "No room. Trying again in 2 s",
  }]);
  const { feed } = supervise(UP, exit(0));
  assertEquals([feed(refused), feed(refused, TICK), feed(TICK)], [["spawn"], [], ["spawn"]]);
  assertEquals(feed({ ...refused, mayPass: false }), ["end 1"]);
  assertEquals(supervise().feed(refused), ["end 1"], "whoever starts the nanny is told at once");
});
