/** Writes the scheduler's events to its log, with the wording of `distributed/scheduler.py`. */

import { DEPARTURES } from "../../protocol/messages/monitoring/worker_departure.ts";
import { addressHost } from "../../comm/core/address.ts";
import { isLoopback } from "../../comm/core/host_resolution.ts";
import { contactHost } from "../../comm/core/network_interfaces.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { unreachable } from "../../internal/assert.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { FIRE_AND_FORGET } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { Address, ClientId, Key } from "../../protocol/messages/types/field_validators.ts";
import { isTaskClient } from "../../protocol/messages/types/programs.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import type { SchedulerEvent } from "../state/model/effects.ts";
import type { WorkerLoss } from "../state/model/effects.ts";

const logger = getLogger("distributed.scheduler");

/** Maximum number of keys in a log line. */
const KEYS_LOGGED = 10;

/** Writes an event to the log. */
export function logEvent(event: SchedulerEvent): void {
  switch (event.event) {
    case "job-program-assigned":
      return logger.info(`Starting the program of job ${event.job}`);
    case "copy-inputs":
      return;
    case "job-program-ended":
      return logger.info(`The program of job ${event.job} has ended`);
    case "client-added":
      return logClient(event.client, `Receive client connection: ${event.client}`);
    case "client-removed":
      return logClient(event.client, `Remove client ${event.client}`);
    case "client-disconnected":
      return logger.warning(
        `The connection to client ${event.client} broke. Its tasks and results are kept for ${event.seconds} s, ` +
          "but no more of its tasks start unless it reconnects",
      );
    case "client-reconnected":
      return logger.info(`Client ${event.client} reconnected`);
    case "tasks-refused":
      return logger.warning(`Refusing new tasks of client ${event.client}, because ${event.reason}`);
    case "worker-added":
      return logger.info(`Register worker addr: ${event.worker} name: ${event.name}`);
    case "worker-removed": {
      const { hasDied, reason } = DEPARTURES[event.departure];
      logger[hasDied ? "warning" : "info"](
        `Remove worker addr: ${event.worker} name: ${event.name} (${reason})`,
      );
      return logLoss(event.worker, event.loss);
    }
    case "worker-silent":
      return logger.warning(
        `Worker failed to heartbeat for ${event.seconds.toFixed(0)}s; ` +
          `${event.nanny === null ? "removing" : "attempting restart"}: ${event.worker}`,
      );
    case "worker-unreachable":
      return logger.warning(
        `Results of worker ${event.worker} can't be fetched: ${event.reason}. Tasks that need them run elsewhere`,
      );
    case "disk-full":
      return logger.warning(
        `The disk of worker ${event.worker} (${event.name}) is full. Tasks that need more of it move to other workers`,
      );
    case "worker-lacking":
      return logger.warning(`Worker ${event.worker} lacks ${event.count} results that it should have`);
    case "retire-begun":
      return logger.debug(
        `Retire worker addresses ${event.workers.join(", ")}`,
      );
    case "worker-retiring":
      return logger.info(`Retiring worker ${event.worker}; ${progress(event.unsafe)}`);
    case "retire-refused":
      return logger.warning(
        `Tried retiring worker ${event.worker}, but ${event.stuck} tasks could not be moved as there are no ` +
          `suitable workers to receive them${
            event.reason === undefined ? "" : ` (${event.reason})`
          }. The worker ` +
          `will not be retired`,
      );
    case "worker-retired":
      if (event.close) logger.debug(`Closing worker ${event.worker}`);
      return logger.info(`Retired worker ${event.worker}`);
    case "client-waits":
      return logger.warning(
        event.client === FIRE_AND_FORGET
          ? `Tasks that no client waits for (fireAndForget): ${event.text}`
          : `Warned ${event.client}: ${event.text}`,
      );
    case "semaphore-overbooked":
      return logger.warning(
        `Lock or semaphore ${
          keyText(event.name)
        } has more holders than it allows: lease ${event.lease} had ` +
          `expired, but is still in use. Raise distributed.scheduler.locks.lease-timeout`,
      );
    case "journal-restored":
      return logger.info(
        `Restored ${counted(event.tasks, "task")} from the journal${awaited(event.clients, event.workers)}`,
      );
    case "worker-absent":
      return logger.warning(
        `Worker ${event.worker} did not rejoin within ${event.seconds} s, and counts as dead. If it is ` +
          `still running, check that the scheduler has the same address as before its restart`,
      );
    case "journal-status":
      return event.failure === undefined
        ? logger.warning("The journal can be written again. New work is accepted")
        : logger.error(`Refusing new work until the journal can be written again. ${event.failure}`);
    case "idle":
      return logger.info(`Scheduler closing after being idle for ${event.seconds} s`);
    default:
      return unreachable(event);
  }
}

/** Logs that a client came or left. Every task may open one, so those are logged only for debugging. */
function logClient(client: ClientId, text: string): void {
  if (isTaskClient(client)) logger.debug(text);
  else logger.info(text);
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

function awaited(clients: number, workers: number): string {
  if (clients + workers === 0) return "";
  return `. Waiting for ${counted(clients, "client")} and ${counted(workers, "worker")} to reconnect`;
}

function progress(unsafe: number): string {
  return unsafe === 0 ? "no unique keys need to be moved away." : `${unsafe} keys are being moved away.`;
}

function logLoss(address: Address, loss: WorkerLoss): void {
  for (const { key, deaths } of loss.givenUp) {
    logger.error(
      `Task ${keyText(key)} marked as failed because ${deaths} workers died while trying to run it`,
    );
  }
  if (loss.recomputed.length > 0) {
    logger.warning(
      `Removing worker '${address}' caused the cluster to lose already computed task(s), which will be ` +
        `recomputed elsewhere: ${listed(loss.recomputed)}`,
    );
  }
  if (loss.lost.length > 0) {
    logger.error(
      `Removing worker '${address}' caused the cluster to lose scattered data, which can't be recovered: ` +
        `${listed(loss.lost)}`,
    );
  }
  if (loss.cancelled.length > 0) {
    logger.error(
      `Removing worker '${address}' caused the cluster to lose already computed task(s), which can't be ` +
        `recomputed, as scattered data that they need is lost: ${listed(loss.cancelled)}`,
    );
  }
}

/** Formats the first keys of a list, and the total count if some are left out. */
function listed(keys: readonly Key[]): string {
  const shown = keys.slice(0, KEYS_LOGGED).map(keyText).join(", ");
  return keys.length <= KEYS_LOGGED ? `{${shown}}` : `{${shown}, … ${keys.length} in all}`;
}

const UNKNOWN_ADDRESS =
  "The address above is for this machine only: its other addresses are not known without " +
  "--allow-sys=networkInterfaces. Add that, or set --host, if workers or clients run elsewhere";

const IPV6_ONLY =
  "The address above is for this machine only: its other addresses are IPv6, and the scheduler " +
  "listens on IPv4. Add --host :: if workers or clients run elsewhere";

/**
 * Logs where a scheduler listens.
 *
 * @param isGuessed Whether the contact address was detected rather than configured.
 */
export function announceAddress(listenAddress: Address, contactAddress: Address, isGuessed: boolean): void {
  logger.info(`  Scheduler at: ${contactAddress.padStart(26)}`);
  if (listenAddress === contactAddress) return;
  logger.info(`  Listening on: ${listenAddress.padStart(26)}`);
  if (!isGuessed || !isLoopback(addressHost(contactAddress))) return;
  if (runtime.addresses() === undefined) logger.warning(UNKNOWN_ADDRESS);
  else if (!isLoopback(contactHost("::"))) logger.warning(IPV6_ONLY);
}
