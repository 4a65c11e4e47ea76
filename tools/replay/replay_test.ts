import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { setLogLevel } from "../../runtime/config/logging.ts";
import { Folder } from "../../tests/support/files/files.ts";
import { captureLog } from "../../tests/support/logs.ts";
import { dumpMachine } from "../../tests/support/machine_dump.ts";
import { runToEnd } from "../../tests/support/processes.ts";
import { Random } from "../../internal/random.ts";
import { SchedulerDriver, SHIPPED_OPTIONS } from "../../tests/support/scheduler/scheduler_driver.ts";
import { A } from "../../tests/support/scheduler/scheduler_fixture.ts";
import { Parts } from "../../tests/support/simulation/setting.ts";
import { runSimulation } from "../../tests/support/simulation/simulation.ts";
import {
  type GraphRowSpec,
  SimulatedCluster,
  updateGraph,
} from "../../tests/support/scheduler/scheduler_simulation.ts";
import { Client, Scheduler, Worker } from "../../mod.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { WorkerMetrics } from "../../protocol/messages/monitoring/cluster_info.ts";
import { EnumMember, Float, Pickled, Serialized } from "../../protocol/msgpack/serialized.ts";
import { DIGEST_EVERY, RecordingFile, StimulusRecorder } from "../../scheduler/driver/stimulus_recorder.ts";
import type { SchedulerSnapshot } from "../../scheduler/state/views/snapshot.ts";
import { standardArguments, standardState } from "../../scheduler/driver/create_state_machine.ts";
import { replay, ReplayError } from "./replay.ts";
import type { Effects } from "../../scheduler/state/model/effects.ts";
import type { Extension } from "../../scheduler/state/model/extension.ts";
import { decodeEntry, encodeEntry } from "../../scheduler/driver/recording_format.ts";
import {
  machineOf,
  SchedulerState,
  type SchedulerStateOptions,
} from "../../scheduler/state/scheduler_state.ts";
import type { SchedulerStimulus } from "../../scheduler/state/model/stimulus.ts";
import * as fc from "fast-check";

/** The stimuli that a state machine handled, and a dump of its state after every hundredth stimulus. */
class Recording {
  readonly lines: string[] = [];
  readonly dumps: string[] = [];
  readonly encodeError: SchedulerStateOptions["encodeError"];

  constructor(state: SchedulerState, options: SchedulerStateOptions = {}) {
    const { encodeError, ...recorded } = options;
    this.encodeError = encodeError;
    const recorder = new StimulusRecorder(recorded, (line) => this.lines.push(line));
    const handle = state.handle.bind(state);
    let count = 0;
    state.handle = (stimuli, now) => {
      recorder.record(stimuli, now, state.view);
      const effects = handle(stimuli, now);
      const before = count;
      count += stimuli.length;
      if (Math.floor(before / DIGEST_EVERY) < Math.floor(count / DIGEST_EVERY)) {
        this.dumps.push(
          `${dumpMachine(machineOf(state))}\n${dumpMachine({ story: state.view.tasks.story() })}`,
        );
      }
      return effects;
    };
  }
}

/** Records the scheduler of a simulation. */
class RecordingParts extends Parts {
  recording: Recording | undefined;

  override makeScheduler(options: SchedulerStateOptions, extensions: readonly Extension[]): SchedulerState {
    const state = super.makeScheduler(options, extensions);
    this.recording = new Recording(state, options);
    return state;
  }
}

/** Runs a cluster through many random events, from a seed. */
function recordedRun(seed: number): Recording {
  const random = new Random(seed);
  const driver = new SchedulerDriver({ validate: true });
  const recording = new Recording(driver, { ...SHIPPED_OPTIONS, validate: true });
  const cluster = new SimulatedCluster(driver);
  cluster.addWorker(2);
  const client = cluster.addClient("client");
  let keys: string[] = [];
  for (let step = 0; step < 1000; step++) {
    const dice = random.next();
    if (dice < 0.15) {
      const specs = Array.from({ length: 1 + random.below(5) }, (_, i): GraphRowSpec => {
        return [`t-${step}-${i}`, keys.length > 0 && random.chance(0.5) ? [random.pick(keys)] : []];
      });
      for (const [key] of specs) client.keys.set(key as Key, "pending");
      keys = [...keys, ...specs.map(([key]) => key)].slice(-20);
      client.sent.push(updateGraph(specs));
    } else if (dice < 0.18 && cluster.workers.size < 4) cluster.addWorker(1 + random.below(3));
    else if (dice < 0.2 && cluster.workers.size > 1) {
      cluster.removeWorker(random.pick([...cluster.workers.values()]), random.chance(0.5));
    } else if (dice < 0.25) {
      driver.retire({ n: 1 }, cluster.now);
    } else if (dice < 0.3) {
      cluster.retry(keys as Key[]);
    } else if (dice < 0.6) {
      const worker = random.pick([...cluster.workers.values()]);
      worker.run(random.below(10), random.chance(0.1) ? "error" : "ok", random.below(100));
    } else {
      for (let i = 0; i < 8; i++) cluster.deliver(random.below(20));
    }
  }
  cluster.settle();
  return recording;
}

Deno.test("replay reproduces the recorded state at every hundredth stimulus", async () => {
  for (let seed = 1; seed <= 5; seed++) {
    const run = recordedRun(seed);
    const { stimuli, digests, transitions } = await replay(run.lines, standardState);
    assert(stimuli > 300 && transitions > 1000, `${stimuli} stimuli, ${transitions} transitions`);
    assertEquals(digests, Math.ceil(stimuli / 100) - 1);
    assertEquals(await compareDumps(run), Math.floor(stimuli / 100));
  }
});

Deno.test("replay names the stimulus after which the state differs from the recording", async () => {
  const { lines } = recordedRun(1);
  const lost = lines.findIndex((line) => line.includes("update-graph"));
  const error = await assertRejects(() => replay(lines.toSpliced(lost, 1)), ReplayError);
  assertEquals(error.message.includes("The state differs from the recorded digest"), true, error.message);
  assertEquals(error.stimulus % 100, 99, "one is missing before the first digest that differs");
});

Deno.test("replay names the stimulus that broke an invariant", async () => {
  /** Plants a bug: drops a client's reference to a key at the 321st stimulus. */
  class BrokenState extends SchedulerState {
    #count = 0;

    override handle(stimuli: readonly SchedulerStimulus[], now: number): Effects {
      const effects = super.handle(stimuli, now);
      this.#count += stimuli.length;
      if (this.#count !== 321) return effects;
      for (const cs of machineOf(this).clients.values()) cs.wantsWhat.clear();
      return effects;
    }
  }
  const error = await assertRejects(
    () => replay(recordedRun(2).lines, (options) => new BrokenState(...standardArguments(options))),
    ReplayError,
  );
  assertEquals(error.stimulus, 321, error.message);
});

Deno.test("replay names the stimulus that broke an invariant that only full validation checks", async () => {
  const { lines } = recordedRun(3);
  for (const wrong of [1, 99, 100, 157, 200, 299]) {
    /** Plants a bug: miscounts threads. */
    class MiscountingState extends SchedulerState {
      #count = 0;

      override handle(stimuli: readonly SchedulerStimulus[], now: number): Effects {
        const effects = super.handle(stimuli, now);
        this.#count += stimuli.length;
        for (const pool of machineOf(this).pools) if (this.#count === wrong) pool.nthreads++;
        return effects;
      }
    }
    const error = await assertRejects(
      () => replay(lines, (options) => new MiscountingState(...standardArguments(options))),
      ReplayError,
    );
    assertEquals(error.stimulus, wrong, error.message);
  }
});

/**
 * Replays a run, and compares the whole state at every hundredth stimulus. Returns the number of comparisons.
 */
async function compareDumps(
  { lines, dumps, encodeError }: Recording,
): Promise<number> {
  const replayed: Recording[] = [];
  await replay(lines, (recorded) => {
    const options = { ...recorded, ...encodeError !== undefined && { encodeError } };
    const state = standardState(options);
    replayed.push(new Recording(state, options));
    return state;
  });
  assertEquals(replayed.map((one) => one.dumps.length), [dumps.length]);
  for (const [i, dump] of replayed[0]?.dumps.entries() ?? []) {
    if (dump === dumps[i]) continue;
    const expected = dumps[i]?.split("\n") ?? []; // by lines: a dump may be of a million characters
    for (const [n, line] of dump.split("\n").entries()) {
      assertEquals(line, expected[n], `Dump ${i}, line ${n}`);
    }
  }
  return dumps.length;
}

Deno.test("replay reproduces the whole scheduler state of simulated clusters", async () => {
  let compared = 0;
  for (let seed = 1; seed <= 4; seed++) {
    const parts = new RecordingParts();
    await runSimulation({ seed, steps: 200, parts });
    assert(parts.recording !== undefined);
    compared += await compareDumps(parts.recording);
  }
  assert(compared >= 16, `Only ${compared} dumps were compared`);
});

Deno.test("RecordingFile stops the recording, not the scheduler, if a write fails", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-record-" });
  try {
    const path = `${folder}/run.jsonl`;
    using journal = await RecordingFile.open(path);
    journal.write("first");
    const { writeSync } = Deno.FsFile.prototype;
    Deno.FsFile.prototype.writeSync = () => {
      throw new Error("No space left on device");
    };
    let lines: string[];
    try {
      setLogLevel("distributed.scheduler", "info"); // simulations of this file are quiet
      lines = captureLog(() => journal.write("second"));
    } finally {
      Deno.FsFile.prototype.writeSync = writeSync;
    }
    assertEquals(lines.length, 1);
    assert(lines[0]?.includes(`Cannot record to "${path}" any longer: No space`), lines[0]);
    assertEquals(captureLog(() => journal.write("third")), []);
    assertEquals(await Deno.readTextFile(path), "first\n");
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("StimulusRecorder stops the recording, not the scheduler, if a stimulus cannot be encoded", () => {
  const lines: string[] = [];
  const recorder = new StimulusRecorder({}, (line) => lines.push(line));
  const state = new SchedulerDriver();
  const endless: { self?: unknown } = {};
  endless.self = endless;
  setLogLevel("distributed.scheduler", "info"); // simulations of this file are quiet
  const log = captureLog(() => {
    recorder.record([endless as unknown as SchedulerStimulus], 1, state.view);
    recorder.record([{ op: "tick" }], 2, state.view);
  });
  assertEquals([lines.length, log.length], [1, 1]);
  assert(log[0]?.includes("Stopped recording scheduler events"), log[0]);
});

Deno.test("StimulusRecorder and replay handle integers from workers that exceed the safe range", async () => {
  const lines: string[] = [];
  const recorder = new StimulusRecorder({}, (line) => lines.push(line));
  const state = new SchedulerDriver();
  const metrics = { more: 2n ** 60n } as unknown as WorkerMetrics;
  const worker = {
    address: A,
    status: "running",
    nthreads: 1,
    name: "a",
    memory_limit: null,
    metrics,
  } as const;
  const stimuli: SchedulerStimulus[] = [{ op: "add-worker", ask: 0, worker }];
  while (stimuli.length <= DIGEST_EVERY) stimuli.push({ op: "tick" });
  for (const stimulus of stimuli) {
    recorder.record([stimulus], 1, state.view);
    state.handle([stimulus], 1);
  }
  assertEquals((await replay(lines)).digests, 1);
});

Deno.test("StimulusRecorder takes digests less often when there are many tasks", () => {
  let digests = 0;
  const machine = { snapshot: () => (digests++, { tasks: new Array(5000) } as unknown as SchedulerSnapshot) };
  const recorder = new StimulusRecorder({}, () => {});
  for (let i = 0; i < 10_000; i++) recorder.record([{ op: "tick" }], 1, machine);
  assertEquals(digests, 10);
});

Deno.test("deno task replay exits with 1 for a recording of another version, and names the version", async () => {
  const { lines } = recordedRun(1);
  const other = lines.with(0, lines[0]?.replace(/"version":"[^"]+"/, '"version":"9.0.0"') ?? "");
  using folder = new Folder();
  const file = folder.file("run.jsonl", `${other.join("\n")}\n`);
  const { code, stdout } = await runToEnd({
    command: [Deno.execPath(), "run", "-A", new URL("../replay.ts", import.meta.url).href, file],
  });
  assertEquals([code, stdout.includes("Version 9.0.0 wrote this recording")], [1, true], stdout);
});

Deno.test("replay rejects a file that is not a recording, and names the line", async () => {
  const [first = ""] = recordedRun(1).lines;
  for (
    const [lines, expected] of [
      [[], /empty/],
      [["{}"], /Stimulus 0 \(line 1\).*not an entry/],
      [[first, "nonsense"], /line 2.*SyntaxError/],
      [[first.replace(`"journal":2`, `"journal":9`)], /version 9, but only 2 is supported/],
      [[`{"now":1,"stimuli":[]}`], /header line of the recording is missing/],
    ] as const
  ) {
    const error = await assertRejects(() => replay(lines), ReplayError);
    assert(expected.test(error.message), error.message);
  }
});

Deno.test("A recording preserves every value of a message exactly", async () => {
  const bytes = fc.uint8Array({ maxLength: 8 });
  const header = fc.dictionary(fc.string(), fc.oneof(fc.string(), fc.integer(), bytes));
  const special = fc.oneof(
    bytes,
    fc.double(),
    fc.bigInt(),
    fc.tuple(header, fc.array(bytes)).map(([head, frames]) => new Serialized(head, frames)),
    fc.tuple(header, fc.array(bytes)).map(([head, frames]) => new Pickled(head, frames)),
    fc.double().map((value) => new Float(value)),
    fc.constant(new EnumMember("module", "Class", "member")),
  );
  const name = fc.oneof(fc.string(), fc.constantFrom("$bytes", "$", "__proto__", "$number"));
  const value = fc.letrec((tie) => ({
    any: fc.oneof(
      { maxDepth: 3 },
      fc.string(),
      fc.boolean(),
      fc.constant(null),
      special,
      tie("list"),
      tie("map"),
    ),
    list: fc.array(tie("any"), { maxLength: 4 }),
    map: fc.dictionary(name, tie("any"), { maxKeys: 4, noNullPrototype: false }),
  })).any;
  await fc.assert(
    fc.property(value, (one) => {
      const line = encodeEntry({ now: 1, stimuli: [one] as unknown as SchedulerStimulus[] });
      assert(!line.includes("\n"));
      const entry = decodeEntry(line);
      assert("stimuli" in entry);
      const again = encodeEntry(entry);
      assertEquals(again, line);
      assertEquals(shape(entry.stimuli[0]), shape(one));
    }),
    { seed: 20260801, numRuns: 500 },
  );
  assertThrows(
    () => decodeEntry(`{"now":1,"stimuli":[{"$what":1}]}`),
    SyntaxError,
    `Unknown type tag "$what"`,
  );
});

/** Returns a value without the prototypes of its plain objects, which are not recorded. */
function shape(value: unknown): unknown {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  if (Array.isArray(value)) return value.map(shape);
  const name = Object.getPrototypeOf(value) === null ? "Object" : value.constructor.name;
  return [name, Object.entries(value).map(([field, item]) => [field, shape(item)])];
}

Deno.test("Scheduler.start writes a recording that only its owner can read, and deno task replay accepts it", async () => {
  const folder = await Deno.makeTempDir({ prefix: "dask-record-" });
  try {
    const record = `${folder}/run.jsonl`;
    {
      const options = { host: "127.0.0.1", port: 0, protocol: "tcp", record } as const;
      await using scheduler = await Scheduler.start(options);
      await using _first = await Worker.start(scheduler.address, { nthreads: 1, name: "first" });
      await using _second = await Worker.start(scheduler.address, { nthreads: 1, name: "second" });
      await using client = await Client.connect(scheduler.address);
      for (let round = 0; round < 60; round++) {
        const squares = client.map((x: number) => x * x, [round, round + 0.5, new Uint8Array(2000).length]);
        await client.submit((all: number[]) => all.length, squares).result();
      }
      await assertRejects(() => client.submit(() => JSON.parse("{")).result(), SyntaxError);
    }
    const { mode } = await Deno.stat(record);
    if (mode !== null) assertEquals(mode & 0o777, 0o600);
    const report = await replay((await Deno.readTextFile(record)).split("\n"));
    assert(report.digests >= 1 && report.stimuli > 120, JSON.stringify(report));
    const { code, stdout } = await runToEnd({
      command: [Deno.execPath(), "run", "-A", new URL("../replay.ts", import.meta.url).href, record],
    });
    assertEquals([code, /every invariant held/.test(stdout)], [0, true], stdout);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("A scheduler that cannot listen does not overwrite an existing recording", async () => {
  const record = await Deno.makeTempFile({ prefix: "dask-record-" });
  try {
    const options = { host: "127.0.0.1", protocol: "tcp", record } as const;
    await using first = await Scheduler.start({ ...options, port: 0 });
    const port = Number(new URL(first.address).port);
    const before = await Deno.readTextFile(record);
    assert(before.length > 0);
    await assertRejects(() => Scheduler.start({ ...options, port }), Deno.errors.AddrInUse);
    assertEquals(await Deno.readTextFile(record), before);
  } finally {
    await Deno.remove(record);
  }
});

Deno.test("scheduler --record fails without write permission, and names the flag", async () => {
  const program = new URL("../../scheduler.ts", import.meta.url).href;
  const { code, stderr } = await runToEnd({
    command: [
      Deno.execPath(),
      ...["run", "--no-prompt", "--allow-net", "--allow-read", program],
      ...["--host", "127.0.0.1", "--port", "0", "--protocol", "tcp", "--record", "run.jsonl"],
    ],
  });
  assertEquals(code, 1);
  assert(/Cannot record to "(.+run\.jsonl)": add --allow-write=\1/.test(stderr), stderr);
});
