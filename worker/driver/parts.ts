/**
 * What a worker is made of.
 *
 * @module
 */

import type { Comm, Listener } from "../../comm/core/comm.ts";
import type { LinkOptions } from "../../comm/core/link_options.ts";
import type { Platform } from "../../comm/core/platform.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import type { Server } from "../../comm/rpc/server.ts";
import type { WorkerCredentials } from "./credentials.ts";
import type { Executor, ProcessUsage, StartExecutor } from "../executor/executor.ts";
import type { Store } from "../memory/store.ts";
import type { WorkerMemory } from "../memory/worker_memory.ts";
import type { WorkerSettings } from "./options.ts";
import type { WorkerState, WorkerStateOptions } from "../state/worker_state.ts";
import type { SystemMonitor } from "./system_monitor.ts";
import type { Transfers } from "./transfers.ts";

/** Dependencies of a worker, replaced in tests and simulations. Default: the real ones. */
export interface WorkerParts {
  /** Time, ids and links. */
  readonly platform?: Platform;
  /** Starts the executor. Default: the one that the options name. */
  readonly startExecutor?: StartExecutor;
  /** Makes what keeps results, without a limit on memory; once for each registration. */
  readonly makeStore?: () => Store;
  /** Creates the state machine. */
  readonly makeState?: (options: WorkerStateOptions) => WorkerState;
  /** Returns the resources that the process uses, for the metrics. */
  readonly usage?: () => ProcessUsage;
  /** Looks at the process and its machine. Default: nothing does. */
  readonly monitor?: SystemMonitor;
  /** Ports of HTTP services, by Dask's names. Default: there are none. */
  readonly services?: Readonly<Record<string, number>>;
  /** Address of the nanny that watches this process. Default: none does. */
  readonly nanny?: Address;
}

/** Parts that are created before the worker. */
export interface Made {
  /** Time, ids and links. */
  readonly platform: Platform;
  /** Its options, with all defaults filled in. */
  readonly settings: WorkerSettings;
  /** Options of links. */
  readonly links: LinkOptions;
  /** The link to the scheduler. */
  readonly comm: Comm;
  /** Serves peers. */
  readonly server: Server;
  /** Where they connect. */
  readonly listener: Listener;
  /** What they are told. */
  readonly contact: Address;
  /** Its certificates. */
  readonly credentials: WorkerCredentials;
  /** Counts what is sent and fetched. */
  readonly transfers: Transfers;
  /** Runs tasks. */
  readonly executor: Executor;
  /** Starts more threads, for actors. */
  readonly startThreads: StartExecutor;
  /** Results. */
  readonly store: Store;
  /** Absent if the store was given. */
  readonly memory: WorkerMemory | undefined;
}
