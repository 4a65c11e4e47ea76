/** The clock, id source and network of a role. They are injected so that the simulator can replace them. */

import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { type Ids, systemIds } from "../../internal/ids.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { Comm, Listener } from "./comm.ts";
import { connect, type ConnectOptions } from "./connect.ts";
import { probeMachine, probePort } from "./tcp_probe.ts";
import { listen, type ListenOptions } from "./listen.ts";
import type { SchedulerRoute } from "./scheduler_route.ts";

/** Opens and accepts connections. */
export interface Network {
  /** Opens a connection; see {@linkcode connect}. */
  connect(address: string, options?: ConnectOptions): Promise<Comm>;
  /** Starts a listener; see {@linkcode listen}. */
  listen(address: string, options: ListenOptions): Promise<Listener>;
  /** Probes a peer's port; see {@linkcode probePort}. */
  probePort(address: Address, signal: AbortSignal, route?: SchedulerRoute): Promise<void>;
  /** Probes a peer's machine; see {@linkcode probeMachine}. */
  probeMachine(address: Address, signal: AbortSignal): Promise<void>;
}

/** What a role needs from the machine that it runs on. */
export interface Platform {
  /** Current time and timers. */
  readonly clock: Clock;
  /** Ids and randomness. */
  readonly ids: Ids;
  /** Opens and accepts connections. */
  readonly network: Network;
  /** Whether time is simulated, in which case real threads cannot be used. Default: false. */
  readonly isSimulated?: boolean;
}

/** The real clock, ids and network. */
export const systemPlatform: Platform = {
  clock: systemClock,
  ids: systemIds,
  network: { connect, listen, probePort, probeMachine },
};
