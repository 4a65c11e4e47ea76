// deno-fmt-ignore-file
import { assertEquals } from "@std/assert";
import { SupervisorScript } from "../../../tests/support/worker/supervisor_script.ts";
import type { SupervisorOptions } from "./supervisor.ts";

type Options = Partial<SupervisorOptions>;

/** Defines a test from lines of the form `event -> instructions`. A line without an arrow causes none. */
function scenario(kind: "thread" | "process", name: string, text: string, options: Options = {}): void {
  Deno.test(`Supervisor of ${kind === "thread" ? "threads" : "processes"} ${name}`, () => {
    const script = new SupervisorScript({ kind, ...options });
    const lines = text.trim().split("\n").map((line) => line.trim());
    const played = lines.map((line) => {
      const [event = ""] = line.split(" -> ");
      return [event, script.play(event)].filter(Boolean).join(" -> ");
    });
    assertEquals(played, lines);
  });
}

// Placement and withdrawal

scenario("thread", "sends all tasks at once, and lets an idle thread steal half of a queue", `
  submit a b c d e f g h -> run r1 a c e g, run r2 b d f h
  r2 finishes b d f h -> b: success, d: success, f: success, h: success, ask r1 for e g
  r1 returns e g -> run r2 e g
`, { nthreads: 2 });

scenario("thread", "queues tasks until a slot is reported, and withdraws them from that queue", `
  submit a b c d -> run r1 a b
  withdraw b c -> ask r1 for b, c: withdrawn
  r1 returns b -> b: withdrawn
  r1 skips b -> run r1 d
`, { slots: 2 });

scenario("thread", "lets a task finish that had started when it was withdrawn", `
  submit a -> run r1 a
  withdraw a -> ask r1 for a
  r1 returns
  r1 finishes a -> a: success
  withdraw a
`);

scenario("thread", "withdraws a finished task whose outcome is stuck behind a running one", `
  submit a b -> run r1 a b
  r1 polled 2 finished=a begun=b -> ask r1 for a even if finished
  r1 returns a -> a: withdrawn
  r1 finishes a b -> b: success
`);

scenario("thread", "moves a task that is queued behind a seceded one", `
  submit a -> run r1 a
  r1 secedes a
  submit b -> run r1 b
  r1 polled 2 begun=a -> ask r1 for b
  r1 returns b -> run r2 b
`, { nthreads: 2 });

scenario("process", "gives idle processes equal shares, and queues the tasks that come later", `
  submit a b c d -> run r1 c d, run r2 a b
  submit e
  r1 finishes c -> c: success
  r1 finishes d -> d: success, run r1 e
`, { nthreads: 2 });

for (const [first, second] of [["returns", "skips"], ["skips", "returns"]]) {
  scenario("process", `frees the slot of a withdrawn task if the process ${first} it first`, `
    submit a -> run r1 a
    withdraw a -> ask r1 for a
    submit b
    r1 ${first} a${first === "returns" ? " -> a: withdrawn" : ""}
    r1 ${second} a -> ${second === "returns" ? "a: withdrawn, " : ""}run r1 b
  `, { slots: 1 });
}

scenario("process", "keeps a task that reuses the slot of one that was withdrawn too late", `
  submit a -> run r1 a
  withdraw a -> ask r1 for a
  r1 finishes a -> a: success
  submit b -> run r1 b
  r1 returns a
  r1 finishes b -> b: success
`);

scenario("process", "ignores outcomes and answers that a task has forged", `
  submit a b -> run r1 a b
  r1 returns b
  r1 finishes a a unknown -> a: success
  r1 finishes b -> b: success
`);

for (const keepsState of [false, true]) {
  scenario("process", `takes back waiting tasks, and finished ones unless it keeps state (${keepsState})`, `
    submit a b -> run r1 a b
    r1 polled 2 -> ask r1 for a b
    r1 polled 8
    r1 polled 1 -> ask r1 for a b${keepsState ? "" : " even if finished"}
  `, { keepsState });
}

scenario("process", "waits twice as long for a task that was next when it was taken back", `
  submit a b -> run r1 a b
  r1 polled 2 -> ask r1 for a b
  r1 returns a b
  r1 skips a b -> run r1 a b
  r1 polled 2
  r1 polled 1 -> ask r1 for a b
`);

scenario("process", "takes nothing back from a process that starts, receives, or has had only one task", `
  submit a -> run r1 a
  r1 polled 20
  r1 finishes a -> a: success
  submit b c -> run r1 b c
  r1 polled 20 receiving
  r1 exits culprit=b -> b: crash, start r2, run r2 c
  r2 polled 20
`);

// Blame

scenario("thread", "fails the only running task of a crashed thread, and reruns the others", `
  submit a b c -> run r1 a b c
  r1 exits finished=a begun=b -> b: crash, start r2, run r2 a c
`);

scenario("thread", "reruns suspects alone in the replacement, and fails the one that crashes again", `
  submit a b c d -> run r1 a c, run r2 b d
  r1 exits begun=a,c -> start r3, run r3 a(alone) c(alone)
  r3 ready
  r3 finishes a -> a: success
  r3 exits begun=c -> c: crash, start r4
`, { nthreads: 2, tasksPerThread: 2 });

scenario("thread", "does not fail the running task if the crash may be older, or another task is named", `
  submit a -> run r1 a
  r1 exits begun=a mayBeOlder -> start r2, run r2 a(alone)
  r2 ready
  r2 finishes a -> a: success
  submit b c -> run r2 b c
  r2 exits finished=b begun=c culprit=b -> start r3, run r3 c(alone) b
`);

scenario("thread", "fails a task that twice crashes its thread just after finishing", `
  submit a -> run r1 a
  r1 exits finished=a -> start r2, run r2 a
  r2 ready
  r2 exits finished=a -> a: crash, start r3
`);

scenario("thread", "reruns no task that has started if it keeps state", `
  submit a b c -> run r1 a b c
  r1 exits finished=a begun=b -> a: crash, b: crash, start r2, run r2 c
  r2 ready
  r2 polled 6 finished=c -> ask r2 for c
  r2 returns -> terminate r2
  r2 exits finished=c -> c: crash, start r3, capacity 1
`, { keepsState: true });

scenario("process", "sends suspects one at a time, and seceded tasks after them", `
  submit s -> run r1 s
  r1 secedes s
  submit a b -> run r1 a
  r1 exits -> start r2, run r2 a(alone)
  r2 ready
  r2 finishes a -> a: success, run r2 s b
`);

for (const kind of ["thread", "process"] as const) {
  scenario(kind, "ends stopped and withdrawn tasks as such when their runner crashes", `
    submit a b c -> run r1 a b c
    interrupt a cancelled -> interrupt a
    interrupt b timeout -> interrupt b
    withdraw c -> ask r1 for c
    r1 exits begun=a,b -> b: timeout, a: withdrawn, c: withdrawn, start r2
  `);

  scenario(kind, "discards the result of a cancelled task", `
    submit a -> run r1 a
    interrupt a cancelled -> interrupt a
    r1 finishes a -> count-stops r1, a: withdrawn
  `);

  // Stuck runners

  scenario(kind, "replaces the runner of an abandoned task, and blames none of its other tasks", `
    submit a b c -> run r1 a b c
    interrupt a timeout -> interrupt a
    abandon a -> interrupt a now, ask r1 for a b c
    r1 returns c -> terminate r1
    r1 exits culprit=b -> a: timeout, start r2, run r2 b c, capacity 1
  `, { tasksPerThread: 3 });
}

scenario("thread", "continues without a thread that does not exit, until it does", `
  submit a -> run r1 a
  abandon a -> interrupt a now, ask r1 for a
  r1 returns -> terminate r1
  wait 499
  wait 1 -> disconnect r1, a: withdrawn, capacity 1 without a
  r1 finishes a
  r1 exits -> start r3, capacity 2
`, { nthreads: 2 });

scenario("thread", "always keeps one thread, even if it loses the only one", `
  submit a b -> run r1 a b
  r1 polled 5
  r1 polled 1 -> ask r1 for a b
  r1 returns a b -> terminate r1
  wait 500 -> disconnect r1, start r2, run r2 a b, capacity 1 without (left behind by a task)
  r1 exits -> capacity 1
`);

scenario("thread", "replaces a blocked thread whose slots are all taken by withdrawn tasks", `
  submit a b -> run r1 a
  withdraw a -> ask r1 for a
  r1 returns a -> a: withdrawn
  r1 polled 6 -> terminate r1
  r1 exits -> start r2, run r2 b, capacity 1
`, { slots: 1 });

scenario("process", "kills an unusable process that does not answer", `
  submit a b -> run r1 a b
  r1 unusable -> ask r1 for a b
  wait 500 -> terminate r1
  r1 exits -> start r2, run r2 a(alone)
`);

scenario("process", "kills a process that stays blocked without tasks, or hangs at start-up", `
  submit a b -> run r1 a b
  r1 polled 2 -> ask r1 for a b
  r1 returns a b
  r1 polled 49
  r1 polled 1 -> terminate r1
  r1 exits -> start r2, run r2 a
  r2 polled 1199
  r2 polled 1 -> ask r2 for a
`);

// Start-up failures

scenario("thread", "fails the tasks after three start-up failures, and tries again for the next task", `
  r1 exits -> start r2
  submit a -> run r2 a
  r2 exits -> start r3, run r3 a
  r3 exits -> start r4, run r4 a
  r4 exits -> start-failed r4, a: crash, no runner is left
  submit b -> start r5, run r5 b
`);

scenario("thread", "leaves the tasks to the other threads if one can't start, and tries again later", `
  r2 exits -> start r3
  submit a b -> run r1 a, run r3 b
  r3 exits -> start r4, run r4 b
  r4 exits -> start r5, run r5 b
  r5 exits -> start-failed r5, run r1 b
  submit c -> run r1 c
  wait 1000
  submit d -> start r6, run r6 d
`, { nthreads: 2 });

scenario("process", "fails the tasks if no process can start, however long each attempt takes", `
  r1 exits -> start r3
  r2 exits -> start r4
  submit a -> run r4 a
  r3 exits -> start r5
  r5 exits -> start r6
  r6 exits -> start-failed r6
  wait 1000
  r4 exits -> start r7, run r7 a
  r7 exits -> start r8, run r8 a
  r8 exits -> start-failed r8, a: crash, no runner is left
`, { nthreads: 2 });

scenario("thread", "tries again to start a thread for the tasks of a retired one that crashes", `
  submit a -> run r1 a
  r1 spent urgently -> start r2
  r2 exits -> start r3
  r3 exits -> start r4
  r4 exits -> start-failed r4, no runner is left
  r1 exits finished=a -> start r5, run r5 a
`);

scenario("process", "fails only the tasks of a sandbox that can't start", `
  submit a@x b@x -> start r2@x, close r1, run r2 a
  submit c
  r2 exits -> start r3@x, run r3 a
  r3 exits -> start r4@x, run r4 a
  r4 exits -> start-failed r4, start r5, a: crash, b: crash, run r5 c
`);

// Orderly replacement

scenario("thread", "replaces a spent thread when it is free", `
  submit a -> run r1 a
  r1 spent
  r1 finishes a -> a: success, start r2, close r1
  r1 exits
  r2 ready
  r2 spent -> start r3, close r2
  submit b -> run r3 b
`);

scenario("thread", "that is lazy starts its threads, and replaces a spent one, only for a task", `
  submit b a -> start r1, start r2, run r1 a, run r2 b
  r1 ready
  r2 ready
  r1 finishes a -> a: success
  r2 finishes b -> b: success
  r1 spent -> close r1
  r2 spent -> close r2
  submit d c -> start r3, start r4, run r3 c, run r4 d
`, { nthreads: 2, isLazy: true });

scenario("thread", "that is lazy starts a missing thread although the other one is still loading", `
  submit a -> start r1, start r2, run r2 a
  r2 ready
  r2 finishes a -> a: success
  r2 spent -> close r2
  submit c b -> start r3, run r1 b, run r3 c
`, { nthreads: 2, isLazy: true });

scenario("thread", "that is lazy replaces a spent thread if tasks wait behind another", `
  submit b a -> start r1, start r2, run r1 a, run r2 b
  r1 ready
  r2 ready
  r2 spent
  submit c -> run r1 c
  r2 finishes b -> b: success, start r3, close r2
  r3 ready -> ask r1 for c
`, { nthreads: 2, isLazy: true });

scenario("thread", "that is lazy fails its first task if no thread can start", `
  submit a -> start r1, run r1 a
  r1 exits -> start r2, run r2 a
  r2 exits -> start r3, run r3 a
  r3 exits -> start-failed r3, a: crash, no runner is left
`, { isLazy: true });

scenario("thread", "lets a replaced thread finish its seceded task, and its clients close", `
  submit a -> run r1 a
  r1 client-opened
  r1 secedes a
  r1 spent urgently -> start r2
  r1 finishes a -> a: success
  wait 1000
  r1 polled 1 -> close r1
  wait 5000 -> terminate r1
`);

scenario("thread", "never replaces a thread that keeps state", `
  r1 spent urgently
  submit a -> run r1 a
`, { keepsState: true });

scenario("process", "replaces a process that has run its number of tasks", `
  submit a b c -> run r1 a b
  r1 finishes a b -> start r2, close r1, a: success, b: success, run r2 c
`, { tasksPerRunner: 2 });

scenario("process", "keeps a process as a spare while another sandbox has its place", `
  submit a -> run r1 a
  r1 finishes a -> a: success
  suspend x
  submit b@x
  resume x -> start r2@x, run r2 b
  r2 ready
  submit c
  r2 finishes b -> b: success, run r1 c
  wait 30000
  r2 polled 1
  r2 spent -> close r2
`);

// Programs. `a/ann` is a task of the program `ann`.

scenario("thread", "lets programs take turns in a thread, one at a time", `
  submit a/ann b/bob c/ann -> run r1 a c
  submit d/ann
  r1 finishes a c -> a: success, c: success, run r1 b
  r1 finishes b -> b: success, run r1 d
`);

scenario("thread", "gives a program another thread if its task is declined, and keeps both", `
  submit a/ann -> run r1 a
  r1 finishes a -> a: success
  submit b/bob -> run r1 b
  r1 declines b owner=ann -> start r2, run r2 b
  r2 ready
  submit c/ann
  r2 finishes b -> b: success, run r1 c
  r1 finishes c -> c: success
  submit d/eve -> run r2 d
`);

scenario("thread", "gives the slot of a waiting task to another program, in another thread", `
  submit a/ann -> run r1 a
  r1 secedes a
  submit b/bob -> start r2, run r2 b
  r2 ready
  submit c/ann
  r2 finishes b -> b: success, run r1 c
`);

scenario("thread", "shares the slots of one thread among the threads of several programs", `
  submit a/ann -> run r1 a
  submit b/bob c/bob d/bob -> start r2, run r2 b c
  r2 ready
  r1 finishes a -> a: success, run r2 d
`, { tasksPerThread: 3 });

scenario("thread", "steals tasks for the place of another program's idle thread", `
  submit a/ann b/bob -> run r1 a, run r2 b
  submit c/ann -> run r1 c
  r2 finishes b -> b: success, ask r1 for c
  r1 returns c -> run r2 c
`, { nthreads: 2 });

scenario("thread", "ends idle threads beyond its memory's share, but none with pending work", `
  submit a/ann -> run r1 a
  r1 finishes a -> a: success
  r1 pending-work
  submit b/bob -> start r2, run r2 b
  r1 polled 1
  r1 pending-work finished
  r1 polled 1 -> close r1
`, { memoryBytes: 100e6 });
