/**
 * The state that all members of a simulated cluster share: the world, the network, the workload, and the
 * parts that tests replace.
 */

import { ClientState, type ClientStateOptions } from "../../../client/state/client_state.ts";
import type { Config } from "../../../runtime/config/config.ts";
import type { ClientStreamMessage } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { ClientReport } from "../../../protocol/messages/streams/scheduler_to_client.ts";
import type { ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { WorkerCommand } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { Extension } from "../../../scheduler/state/model/extension.ts";
import { SchedulerState, type SchedulerStateOptions } from "../../../scheduler/state/scheduler_state.ts";
import { WorkerState, type WorkerStateOptions } from "../../../worker/state/worker_state.ts";
import type { Random } from "../../../internal/random.ts";
import type { Commons } from "./shared_primitives.ts";
import type { Profile } from "./profile.ts";
import type { PeerEmulation, SimulatedProcess } from "../../../testing/world/simulated_process.ts";
import type { VirtualNetwork } from "../../../testing/world/virtual_network.ts";
import type { Catalogue } from "./workload.ts";
import type { World } from "../../../testing/world/world.ts";
import type { JournalPromises } from "./journal_checks.ts";

/** Virtual time begins at this time of all clocks that are right. */
const EPOCH = 1000;
/** Seconds that a clock is wrong at most. */
const SKEW_MAX = 30;

/** What a new role's clock shows when virtual time begins: some are wrong. */
export function epochOf({ random }: World, kind: SimulatedProcess["kind"]): number {
  const isWrong = kind !== "scheduler" && random.chance(0.3);
  return isWrong ? EPOCH + SKEW_MAX * (random.next() - 0.5) : EPOCH;
}

/** Where the machines come from, and what happens to what they run on. Tests plant bugs here. */
export class Parts {
  /** Makes the scheduler's machine. */
  makeScheduler(options: SchedulerStateOptions, extensions: readonly Extension[]): SchedulerState {
    return new SchedulerState(options, extensions);
  }

  /** Makes a worker's machine. */
  makeWorker(options: WorkerStateOptions): WorkerState {
    return new WorkerState(options);
  }

  /** Makes a client's machine. */
  makeClient(options: ClientStateOptions): ClientState {
    return new ClientState(options);
  }

  /** Changes shells until it is disposed of. */
  plant(): Disposable {
    return { [Symbol.dispose]: () => {} };
  }

  /** What becomes of a message to a worker. */
  toWorker(message: WorkerCommand, _random: Random): readonly WorkerCommand[] {
    return [message];
  }

  /** What becomes of a message from a worker. */
  fromWorker(message: WorkerStreamMessage, _random: Random): readonly WorkerStreamMessage[] {
    return [message];
  }

  /** What becomes of a message to a client. */
  toClient(message: ClientReport, _random: Random): readonly ClientReport[] {
    return [message];
  }

  /** What becomes of a message from a client. */
  fromClient(message: ClientStreamMessage, _random: Random): readonly ClientStreamMessage[] {
    return [message];
  }
}

/** Returns a function that makes parts in which one method of a class is replaced. */
export function replacing<Target, Name extends keyof Target>(
  prototype: Target,
  name: Name,
  replace: (original: Target[Name]) => Target[Name],
): () => Parts {
  class Replaced extends Parts {
    override plant(): Disposable {
      const original = prototype[name];
      prototype[name] = replace(original);
      return { [Symbol.dispose]: () => void (prototype[name] = original) };
    }
  }
  return () => new Replaced();
}

/** What the members of one run share. */
export interface Setting {
  /** Time and chance. */
  readonly world: World;
  /** Links. */
  readonly network: VirtualNetwork;
  /** Tasks. */
  readonly catalogue: Catalogue;
  /** Trouble. */
  readonly profile: Profile;
  /** The same as configuration. */
  readonly config: Config;
  /** Machines. */
  readonly parts: Parts;
  /** Takes the lines of a recording of all that happens to the scheduler. */
  readonly onRecord: ((line: string) => void) | undefined;
  /** Configuration of Python's roles. */
  readonly pythonConfig: Config;
  /** What programs share. */
  readonly commons: Commons;
  /** The scheduler's journal, and what it promises; undefined if the scheduler has none. */
  readonly journal?: JournalPromises | undefined;
  /** Makes somebody new, with an emulation if it is one of Python's roles. */
  makeRole(kind: SimulatedProcess["kind"], host: string, emulation?: PeerEmulation): SimulatedProcess;
  /** When the scheduler was last told to cancel a key for everybody, in virtual seconds. */
  readonly forced: Map<Key, number>;
  /** Values that clients put on workers, and who did. */
  readonly scattered: Map<Key, ClientId>;
  /** Tasks of graphs that no Python worker could make: the scheduler does not know them. */
  readonly unmade: Set<Key>;
  /** Workers that may have ended in a way that the scheduler did not expect. */
  deaths: number;
  /** Whether no more faults are made. */
  isPeaceful: boolean;
}
