/**
 * Time, ids and links of a role. Roles get them as arguments, so that the simulator can replace them.
 *
 * @module
 */

import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { type Ids, systemIds } from "../../internal/ids.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import type { Comm, Listener } from "./comm.ts";
import { connect, type ConnectOptions } from "./connect.ts";
import { findMachine, knock } from "./knock.ts";
import { listen, type ListenOptions } from "./listen.ts";
import type { SchedulerRoute } from "./scheduler_route.ts";

/** Opens and accepts links. */
export interface Network {
  /** As {@linkcode connect}. */
  connect(address: string, options?: ConnectOptions): Promise<Comm>;
  /** As {@linkcode listen}. */
  listen(address: string, options: ListenOptions): Promise<Listener>;
  /** As {@linkcode knock}. */
  knock(address: Address, signal: AbortSignal, route?: SchedulerRoute): Promise<void>;
  /** As {@linkcode findMachine}. */
  findMachine(address: Address, signal: AbortSignal): Promise<void>;
}

/** What a role needs from the machine that it runs on. */
export interface Platform {
  /** Time. */
  readonly clock: Clock;
  /** Ids and randomness. */
  readonly ids: Ids;
  /** Links. */
  readonly network: Network;
  /** Whether its time is simulated. Then no other thread can work meanwhile. Default: no. */
  readonly isSimulated?: boolean;
}

/** The real one. */
export const systemPlatform: Platform = {
  clock: systemClock,
  ids: systemIds,
  network: { connect, listen, knock, findMachine },
};
