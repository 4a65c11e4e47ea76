/**
 * Drives a supervisor by lines of text, and returns its instructions as text. Runners are called `r1`, `r2`
 * and so on, in the order of their starts. A task called `a@x` has the sandbox `x`, and `a/ann` the program
 * `ann`.
 */

import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { ProgramId } from "../../../protocol/messages/types/programs.ts";
import { SlotState } from "../../../worker/executor/channel/slots.ts";
import type { ExecutionOutcome, StopReason } from "../../../worker/executor/executor.ts";
import type {
  Instruction,
  RunnerEvent,
  SupervisorEvent,
} from "../../../worker/executor/supervisor/events.ts";
import { type Runner, Task } from "../../../worker/executor/supervisor/records.ts";
import { Supervisor, type SupervisorOptions } from "../../../worker/executor/supervisor/supervisor.ts";
import type { Sandbox } from "../../../worker/executor/task_settings.ts";

const DEFAULTS = { nthreads: 1, tasksPerThread: 1, tasksPerRunner: Infinity, slots: 8, memoryBytes: 0 };

/** A supervisor whose runners are played by a test. */
export class SupervisorScript {
  readonly #supervisor: Supervisor;
  readonly #runners: Runner[] = [];
  readonly #sandboxes = new Map<string, Sandbox>();
  /** The slot of each task on each runner, by `"r1 a"`. It stays known after the task has left. */
  readonly #slots = new Map<string, number>();
  #now = 0;

  /** Starts a supervisor, and makes its runners ready. */
  constructor(options: Pick<SupervisorOptions, "kind"> & Partial<SupervisorOptions>) {
    this.#supervisor = new Supervisor({ ...DEFAULTS, keepsState: false, ...options });
    this.#send({ op: "start" });
    for (const runner of this.#runners) this.#send({ op: "runner", runner, event: { op: "ready" } });
  }

  /**
   * Plays a line, such as `"submit a b"`, `"r1 finishes a"` or `"r1 exits begun=a finished=b"`. Returns the
   * instructions, separated by commas, without logs.
   */
  play(line: string): string {
    const [first = "", ...words] = line.split(" ");
    const runner = this.#runners[Number(first.slice(1)) - 1];
    const texts = runner === undefined ? this.#playCommand(first, words) : this.#playReport(runner, words);
    return texts.join(", ");
  }

  #playCommand(verb: string, words: readonly string[]): string[] {
    const [word = "", other] = words;
    switch (verb) {
      case "submit":
        return this.#send({ op: "submit", tasks: words.map((name) => this.#task(name)) });
      case "withdraw":
        return this.#send({ op: "withdraw", keys: words as Key[] });
      case "interrupt":
        return this.#send({ op: "interrupt", key: word as Key, reason: other as StopReason });
      case "abandon":
        return this.#send({ op: "abandon", key: word as Key, seconds: 1 });
      case "suspend":
      case "resume":
        return this.#send({ op: "suspend", sandbox: this.#sandbox(word), isSuspended: verb === "suspend" });
      case "wait":
        this.#now += Number(word);
        return this.#supervisor.deadline <= this.#now ? this.#send({ op: "deadline" }) : [];
      default:
        throw new Error(`Unknown command "${verb}"`);
    }
  }

  #playReport(runner: Runner, [verb = "", ...words]: readonly string[]): string[] {
    const send = (event: RunnerEvent) => this.#send({ op: "runner", runner, event });
    const slotOf = (key: string) => this.#slots.get(`${this.#name(runner)} ${key}`) ?? -1;
    const field = (name: string) => words.find((word) => word.startsWith(`${name}=`))?.split(/[=,]/).slice(1);
    const states: number[] = new Array(DEFAULTS.slots).fill(SlotState.queued);
    for (const state of ["begun", "finished"] as const) {
      for (const key of field(state) ?? []) states[slotOf(key)] = SlotState[state];
    }
    switch (verb) {
      case "finishes":
      case "skips": {
        const outcomeOf = (key: string) => ({ kind: "success", key }) as ExecutionOutcome;
        const outcomes = words.map((key) => verb === "skips" ? undefined : outcomeOf(key));
        return [...send({ op: "outcomes", slots: words.map(slotOf), outcomes }), ...send({ op: "reported" })];
      }
      case "declines": {
        const keys = words.slice(0, -1);
        const outcomes = keys.map((key) => ({ kind: "withdrawn", key }) as ExecutionOutcome);
        const owner = field("owner")?.[0] as ProgramId;
        return [
          ...send({ op: "outcomes", slots: keys.map(slotOf), outcomes, owner }),
          ...send({ op: "reported" }),
        ];
      }
      case "pending-work":
        return send({ op: verb, hasWork: !words.includes("finished") });
      case "returns":
        return send({ op: "withdrawn", slots: words.map(slotOf) });
      case "secedes":
        return [
          ...send({ op: "seceded", slot: slotOf(words[0] ?? ""), seconds: 0 }),
          ...send({ op: "reported" }),
        ];
      case "spent":
        return send({ op: "spent", isUrgent: words.includes("urgently") });
      case "polled": {
        const observations = new Map([[runner, { states, isReceiving: words.includes("receiving") }]]);
        return Array.from({ length: Number(words[0]) }, () => this.#send({ op: "poll", observations }))
          .flat();
      }
      case "exits":
        return send({
          op: "exited",
          reason: "it crashed",
          states: field("begun") ?? field("finished") ? states : undefined,
          culprit: this.#supervisor.task(field("culprit")?.[0] as Key ?? ""),
          functionHash: undefined,
          mayBeOlder: words.includes("mayBeOlder"),
        });
      case "ready":
      case "unusable":
      case "client-opened":
        return send({ op: verb });
      default:
        throw new Error(`Unknown report "${verb}"`);
    }
  }

  #sandbox(name: string): Sandbox {
    const sandbox = this.#sandboxes.get(name) ?? { name, permissions: {}, byClient: true, isChosen: true };
    this.#sandboxes.set(name, sandbox);
    return sandbox;
  }

  #task(name: string): Task {
    const [named = "", program] = name.split("/") as [string, ProgramId?];
    const [key, sandbox] = named.split("@") as [Key, string?];
    const request = { key, runId: 1, functionHash: "f" as FunctionHash, references: [], dependencies: [] };
    const args = new Uint8Array();
    return new Task(
      { ...request, args, program },
      undefined,
      sandbox === undefined ? undefined : this.#sandbox(sandbox),
    );
  }

  #send(event: SupervisorEvent): string[] {
    this.#now += 0.001;
    return this.#supervisor.handle(event, this.#now).flatMap((instruction) =>
      this.#describe(instruction) ?? []
    );
  }

  #name(runner: Runner): string {
    return `r${this.#runners.indexOf(runner) + 1}`;
  }

  #describe(instruction: Instruction): string | undefined {
    switch (instruction.op) {
      case "log":
      case "started":
      case "report-secession":
        return undefined;
      case "start": {
        const { sandbox } = instruction.runner;
        return `start r${this.#runners.push(instruction.runner)}${sandbox ? `@${sandbox.name}` : ""}`;
      }
      case "run": {
        const name = this.#name(instruction.runner);
        for (const { request, slot } of instruction.tasks) this.#slots.set(`${name} ${request.key}`, slot);
        const tasks = instruction.tasks.map(({ request, isAlone }) =>
          request.key + (isAlone ? "(alone)" : "")
        );
        return `run ${name} ${tasks.join(" ")}`;
      }
      case "withdraw": {
        const { runner, slots, includesFinished } = instruction;
        const keys = slots.map((slot) => runner.inSlot(slot)?.request.key).join(" ");
        return `ask ${this.#name(runner)} for ${keys}${includesFinished ? " even if finished" : ""}`;
      }
      case "report":
        return instruction.outcomes.map(({ key, kind }) => `${key}: ${kind}`).join(", ") || undefined;
      case "report-withdrawn":
      case "report-timeout":
      case "report-crash":
        return `${instruction.task.request.key}: ${instruction.op.slice("report-".length)}`;
      case "interrupt":
        return `interrupt ${instruction.task.request.key}${instruction.isDue ? " now" : ""}`;
      case "report-capacity": {
        const { threads: { nthreads, lost }, failed } = instruction;
        return failed ? "no runner is left" : [`capacity ${nthreads}`, ...lost.keys()].join(" without ");
      }
      default:
        return `${instruction.op} ${this.#name(instruction.runner)}`;
    }
  }
}
