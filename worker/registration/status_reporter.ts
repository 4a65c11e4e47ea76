/** Pauses and resumes a worker's tasks as its status changes, and tells the scheduler. */

import type { CommOptions } from "../../comm/core/connection_options.ts";
import { isPython } from "../../comm/core/handshake.ts";
import type { WorkerStatus } from "../../protocol/messages/types/field_validators.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { OwnExpiry } from "../../security/live/own_expiry.ts";
import type { WorkerDriver } from "../driver/worker_driver.ts";
import { PauseStatus } from "../driver/pause_status.ts";
import type { SchedulerConnection } from "./scheduler_connection.ts";

const logger = getLogger("distributed.worker");

/** The status of a registered worker. */
export class StatusReporter extends PauseStatus {
  readonly #name: string;
  readonly #driver: WorkerDriver;
  readonly #scheduler: SchedulerConnection;
  /** Undefined without TLS, and until the worker has started. */
  #expiry: OwnExpiry | undefined;

  /** `name` is the worker's. */
  constructor(name: string, driver: WorkerDriver, scheduler: SchedulerConnection) {
    super((status) => this.#change(status));
    this.#name = name;
    this.#driver = driver;
    this.#scheduler = scheduler;
  }

  /**
   * Reports that the worker runs, so that the scheduler sends it tasks. The worker then pauses while the
   * certificate of `context` is expired, because nobody could connect to fetch its results.
   */
  start(context: CommOptions["context"]): void {
    this.#expiry = context && new OwnExpiry(context, () => {
      const isExpired = this.#expiry?.isExpired === true;
      if (isExpired) {
        logger.error("This worker's certificate has expired. It takes no tasks until it is renewed");
      }
      this.setExpired(isExpired);
    });
    this.#send("running");
    if (this.#expiry?.isExpired === true) this.setExpired(true);
  }

  /** Stops watching the certificate. */
  stop(): void {
    this.#expiry?.[Symbol.dispose]();
  }

  #change(status: WorkerStatus): void {
    const op = status === "running" ? "unpause" : "pause";
    this.#driver.handle([{ op, stimulus_id: this.#driver.stimulusId(op) }]);
    this.#send(status);
  }

  #send(status: WorkerStatus): void {
    const { stream } = this.#scheduler;
    const stimulus_id = `worker-status-change-${this.#name}`;
    const expiry = isPython(stream.comm.peerInfo) ? undefined : this.#expiry;
    const certificate = expiry && { certificate: { expiry: expiry.time / 1000, expired: expiry.isExpired } };
    stream.send({ op: "worker-status-change", status, stimulus_id, ...certificate });
  }
}
