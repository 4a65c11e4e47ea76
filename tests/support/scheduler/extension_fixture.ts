/**
 * Test fixture: a scheduler's state machine with all extensions, two clients and a worker, and helpers for
 * requests.
 */

import type { ClientReport } from "../../../protocol/messages/streams/scheduler_to_client.ts";
import type {
  Address,
  ClientId,
  Key,
  RawMessage,
} from "../../../protocol/messages/types/field_validators.ts";
import { inputsOf } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import type { CoordinationRequest } from "../../../protocol/messages/requests/coordination.ts";
import { parseClientStreamMessage } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { type StandardOptions, standardState } from "../../../scheduler/driver/create_state_machine.ts";
import type { Effects } from "../../../scheduler/state/model/effects.ts";
import type { SchedulerMachine } from "../../../scheduler/state/model/scheduler_machine.ts";
import { machineOf, type SchedulerState } from "../../../scheduler/state/scheduler_state.ts";
import type { ExtensionRequest } from "../../../scheduler/state/model/extension_requests.ts";
import type { WorkerInfo } from "../../../scheduler/state/model/records/worker_state.ts";
import type { ClientMessage, SchedulerStimulus } from "../../../scheduler/state/model/stimulus.ts";
import { SHIPPED_OPTIONS } from "./scheduler_driver.ts";
import { A, ALICE, B, BOB } from "./scheduler_fixture.ts";
import { taskFinished, updateGraph } from "./scheduler_simulation.ts";
import type { Features } from "../../../scheduler/state/features/features.ts";

/** Asks the extensions of a scheduler. */
export class ExtensionFixture {
  /** The scheduler. */
  readonly state: SchedulerState;
  /** Time; it passes only when a test says so. */
  now = 1000;
  /** Answers by number: what was replied, or `"Name: message"` of an error. */
  readonly answers: Map<number, unknown> = new Map();
  /** Reports to each client. */
  readonly reports: Map<ClientId, ClientReport[]> = new Map();
  /** Operations and keys of what workers were told. */
  readonly commands: string[] = [];
  #asks = 0;

  /** Makes a scheduler with clients Alice and Bob and two workers. */
  constructor(options: StandardOptions = {}) {
    this.state = standardState({ ...SHIPPED_OPTIONS, validate: true, ...options });
    for (const client of [ALICE, BOB]) this.handle({ op: "add-client", ask: this.#asks++, client });
    for (const address of [A, B]) this.addWorker(address);
  }

  /** Adds a worker with one thread. */
  addWorker(address: Address, more: Partial<WorkerInfo> = {}): void {
    const worker = { address, status: "running", nthreads: 1, name: address, memory_limit: 1000 } as const;
    this.handle({ op: "add-worker", ask: this.#asks++, worker: { ...worker, ...more } });
  }

  /** What is in it. */
  get machine(): SchedulerMachine<Features> {
    return machineOf(this.state);
  }

  /** Passes a stimulus on, and notes what comes of it. */
  handle(...stimuli: SchedulerStimulus[]): Effects {
    const effects = this.state.handle(stimuli, this.now);
    this.state.validateState();
    for (const [ask, answer] of effects.answers) {
      if (answer.op !== "request") continue;
      const { error, reply } = answer;
      this.answers.set(ask, error === undefined ? reply : `${error.name}: ${error.message}`);
    }
    for (const [client, reports] of effects.toClient) {
      this.reports.set(client, [...this.reports.get(client) ?? [], ...reports]);
    }
    for (const [address, commands] of effects.toWorker) {
      for (const command of commands) {
        const keys = "keys" in command
          ? command.keys
          : command.op === "compute-task"
          ? inputsOf(command).map(([key]) => key)
          : "who_has" in command
          ? Object.keys(command.who_has)
          : [];
        this.commands.push(`${address} ${command.op} ${keys.join(" ")}`);
      }
    }
    return effects;
  }

  /** Sends a request as a peer would. Returns the number of its answer. */
  ask(op: CoordinationRequest["op"], fields: RawMessage = {}): number {
    const ask = this.#asks++;
    const request = SCHEDULER_OPERATIONS[op].request({ op, ...fields }) as CoordinationRequest;
    this.handle({ op: "request", ask, request });
    return ask;
  }

  /** Asks what only the scheduler itself asks. Returns the answer. */
  askItself(request: ExtensionRequest): unknown {
    const ask = this.#asks++;
    this.handle({ op: "request", ask, request });
    return this.answers.get(ask);
  }

  /** Sends a request, and returns the answer that it gets at once; `undefined` if it has to wait. */
  answer(op: CoordinationRequest["op"], fields: RawMessage = {}): unknown {
    return this.answers.get(this.ask(op, fields));
  }

  /** Passes on messages from the stream of a client. */
  send(client: ClientId, ...messages: RawMessage[]): void {
    const parsed = messages.map((message) => parseClientStreamMessage(message) as ClientMessage);
    this.handle({ op: "client-messages", client, messages: parsed });
  }

  /** Time passes, and deadlines are looked at. */
  pass(seconds: number): void {
    this.now += seconds;
    this.handle({ op: "tick" });
  }

  /** Alice has tasks computed, all of them on the first worker. */
  compute(...keys: string[]): void {
    const graph = updateGraph(keys.map((key) => [key]), { workers: [A] });
    this.handle({ op: "client-messages", client: ALICE, messages: [graph] });
    for (const key of keys) {
      const runId = this.machine.tasks.get(key as Key)?.runId ?? -1;
      this.handle({ op: "worker-messages", worker: A, messages: [taskFinished(key, runId, 100)] });
    }
  }

  /** Clients and others that want a task. */
  wanters(key: string): string[] {
    return Array.from(this.machine.tasks.get(key as Key)?.whoWants ?? [], ({ id }) => id);
  }
}
