/**
 * Runs programs on the state machines of a scheduler and of clients, with messages that travel in a random
 * order. Fast: for very many programs.
 */

import { ClientState } from "../../../client/state/client_state.ts";
import type { ClientEffects } from "../../../client/state/effects.ts";
import type { KeyRefId, KeyState } from "../../../client/state/key_state.ts";
import type { ClientStimulus } from "../../../client/state/stimulus.ts";
import { assert } from "../../../internal/assert.ts";
import type { ClientReport } from "../../../protocol/messages/streams/scheduler_to_client.ts";
import type { Address, FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import { isNative } from "../../../protocol/messages/types/run_spec.ts";
import type { ComputeTask } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import { Random } from "../../../internal/random.ts";
import { SchedulerDriver } from "../scheduler/scheduler_driver.ts";
import { SimulatedClient, SimulatedCluster } from "../scheduler/scheduler_simulation.ts";
import { FUNCTIONS, type Outcome } from "./oracle.ts";
import { type Argument, describeProgram, type FunctionName, type Program, type Step } from "./program.ts";

/** Events within which a wait must be over. */
const PATIENCE = 100_000;

/** A client's real machine. */
class MachineClient extends SimulatedClient {
  readonly #state: ClientState;
  /** Number of the last cancellation. */
  #cancellation = 0;

  constructor(id: string) {
    super(id);
    this.#state = new ClientState({ client: this.id, heartbeat: Infinity, now: 0, validate: true });
  }

  handle(...stimuli: ClientStimulus[]): ClientEffects {
    const effects = this.#state.handle(stimuli, 0);
    this.sent.push(...effects.messages);
    return effects;
  }

  /** Handles a stimulus that makes a Future. */
  want(stimulus: ClientStimulus): KeyState {
    const { wanted } = this.handle(stimulus);
    assert(wanted !== undefined, `"${stimulus.op}" makes a Future`);
    return wanted;
  }

  /** Cancels keys, and sends all that waits. */
  cancel(keyRefs: readonly KeyRefId[], force = false): void {
    this.#cancellation = this.handle({ op: "cancel", keyRefs, force, reason: "by the program" }).last;
    this.handle({ op: "flush" });
  }

  /** Whether the scheduler has confirmed all cancellations. */
  get isConfirmed(): boolean {
    return this.handle().acked >= this.#cancellation;
  }

  override read(report: ClientReport): void {
    this.handle(report);
  }
}

/** Runs a program. Throws if a Future ends as it must not, with the program as text. */
export function runOnMachines(program: Program): void {
  try {
    new Run(program).run();
  } catch (cause) {
    const what = cause instanceof Error ? cause.message : String(cause);
    throw new Error(`${what}\n${describeProgram(program)}`, { cause });
  }
}

class Run {
  readonly #program: Program;
  readonly #random: Random;
  readonly #cluster: SimulatedCluster;
  readonly #clients: readonly MachineClient[];
  readonly #futures: { readonly client: MachineClient; readonly state: KeyState }[] = [];

  constructor(program: Program) {
    this.#program = program;
    this.#random = new Random(~program.seed);
    this.#cluster = new SimulatedCluster(new SchedulerDriver({ validate: false }), evaluate);
    for (let i = 0; i < 2; i++) this.#cluster.addWorker(1 + this.#random.below(2));
    this.#clients = Array.from({ length: program.clients }, (_, i) => {
      return this.#cluster.connect(new MachineClient(`client-${i}`));
    });
  }

  run(): void {
    for (const step of this.#program.steps) {
      this.#do(step);
      if (this.#random.chance(0.5)) this.#passTurn();
    }
    this.#sync();
    for (const [future, outcome] of this.#program.outcomes) this.#wait(future, outcome);
    this.#cluster.scheduler.validateState();
  }

  #do(step: Step): void {
    switch (step.do) {
      case "submit":
        return this.#submit(step);
      case "scatter":
        return this.#scatter(this.#client(step.client), `value(${step.value})` as Key, step.value);
      case "release": {
        const { client, state } = this.#future(step.future);
        client.handle({ op: "release", keyRefs: [state] });
        return;
      }
      case "cancel": {
        const client = this.#client(step.client);
        const keyRefs = step.futures.map((future) => this.#future(future).state);
        client.cancel(keyRefs, step.force);
        if (step.isAwaited) this.#until(() => client.isConfirmed, "a cancellation");
        return;
      }
      case "retry":
        return this.#retry(step.future);
      case "wait":
        return this.#wait(step.future, step.outcome);
      case "turn":
        return this.#passTurn();
      case "sync":
        return this.#sync();
      case "lose-worker": {
        const [worker] = this.#cluster.workers.values();
        if (worker !== undefined) this.#cluster.removeWorker(worker, true);
        this.#cluster.addWorker(1);
        return;
      }
    }
  }

  #submit({ client, fn, args, key }: Extract<Step, { do: "submit" }>): void {
    const inputs = args.map((arg) => typeof arg === "number" ? arg : this.#future(arg.future));
    const name = key ?? `${fn}(${inputs.map((one) => typeof one === "number" ? one : one.state.key).join()})`;
    const references = inputs.flatMap((one, i) =>
      typeof one === "number" ? [] : [[one.state.key, i] as const]
    );
    const owner = this.#client(client);
    const state = owner.want({
      op: "submit",
      fn: { hash: fn as string as FunctionHash, body: new Uint8Array() },
      row: [name as Key, pack(args), references],
      annotations: {},
      inputs: inputs.flatMap((one) => typeof one !== "number" && one.client === owner ? [one.state] : []),
    });
    this.#futures.push({ client: owner, state });
  }

  /** As `client/fetch/scatter.ts`: a value that is there already is not sent. */
  #scatter(client: MachineClient, key: Key, value: number): void {
    for (;;) {
      const known = client.want({ op: "desire", key });
      this.#until(() => known.ended, `"${key}"`);
      if (known.status === "finished") return void this.#futures.push({ client, state: known });
      client.handle({ op: "release", keyRefs: [known] });
      const worker = this.#random.pick([...this.#cluster.workers.values()]);
      worker.data.set(key, value);
      const { address, frees } = worker;
      const given = client.want({
        op: "announce",
        key,
        workers: [address],
        nbytes: 8,
        frees: { [address]: frees } as Record<Address, number>,
      });
      this.#until(() => given.ended, `"${key}"`);
      if (given.status === "finished") return void this.#futures.push({ client, state: given });
      client.handle({ op: "release", keyRefs: [given] });
    }
  }

  #retry(future: number): void {
    const { client, state } = this.#future(future);
    this.#until(() => state.ended, `Future ${future}`);
    const { retrying } = client.handle({ op: "retry", keyRefs: [state] });
    const keys = retrying.map(({ key }) => key);
    const running = this.#cluster.retry(keys);
    client.handle({ op: "retry-answer", keyRefs: retrying, running });
  }

  #wait(future: number, outcome: Outcome): void {
    const { client, state } = this.#future(future);
    this.#until(
      () => client.isConfirmed && state.ended && this.#outcomeOf(state) !== undefined,
      `Future ${future}`,
    );
    const actual = this.#outcomeOf(state);
    assert(
      actual === outcome,
      () => `Future ${future} is ${actual} (${state.reason}), and must be ${outcome}`,
    );
  }

  /** How a task ended; undefined if its result is on its way. */
  #outcomeOf({ key, status }: KeyState): Outcome | undefined {
    if (status === "cancelled" || status === "error") return status;
    for (const address of this.#cluster.scheduler.view.tasks.whoHas([key]).get(key) ?? []) {
      const value = this.#cluster.workers.get(address)?.data.get(key);
      if (value !== undefined) return value as Outcome;
    }
    return undefined;
  }

  /** What was asked for in this turn is sent, and some of what is under way arrives. */
  #passTurn(): void {
    for (const client of this.#clients) client.handle({ op: "flush" });
    for (let i = this.#random.below(12); i > 0; i--) this.#happen();
  }

  #happen(): void {
    const { workers } = this.#cluster;
    if (this.#random.chance(0.3)) {
      this.#random.pick([...workers.values()]).run(this.#random.below(8), "ok");
    } else {
      this.#cluster.deliver(this.#random.below(2 * (workers.size + this.#clients.length)));
    }
  }

  #until(isOver: () => boolean, what: string): void {
    for (let events = 0; !isOver(); events++) {
      assert(events < PATIENCE, () => `Nothing becomes of ${what}`);
      if (events % 10 === 0) { for (const client of this.#clients) client.handle({ op: "flush" }); }
      this.#happen();
    }
  }

  /** What nobody has is cancelled, too, and confirmed behind all that was said before. */
  #sync(): void {
    for (const client of this.#clients) client.cancel([{ key: "nothing" as Key, want: 0 }]);
    this.#until(() => this.#clients.every(({ isConfirmed }) => isConfirmed), "a message");
  }

  #client(number: number): MachineClient {
    const client = this.#clients[number];
    assert(client !== undefined, `There is no client ${number}`);
    return client;
  }

  #future(number: number): { readonly client: MachineClient; readonly state: KeyState } {
    const future = this.#futures[number];
    assert(future !== undefined, `There is no Future ${number}`);
    return future;
  }
}

/** The numbers among the arguments; 0 in place of Futures. */
function pack(args: readonly Argument[]): Uint8Array {
  return Uint8Array.from(args, (arg) => typeof arg === "number" ? arg : 0);
}

function evaluate({ run_spec }: ComputeTask, data: ReadonlyMap<Key, unknown>): unknown {
  assert(isNative(run_spec) && run_spec[1] instanceof Uint8Array, "A task is packed as here");
  const args = [...run_spec[1]];
  for (const [key, index] of run_spec[2]) args[index as number] = data.get(key) as number;
  return FUNCTIONS[run_spec[0] as string as FunctionName](...args);
}
