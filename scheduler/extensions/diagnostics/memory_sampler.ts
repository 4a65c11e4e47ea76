/** Samples the cluster's memory use periodically (`distributed/diagnostics/memory_sampler.py`). */

import { StringMap } from "../../../internal/collections/string_map.ts";
import type { ClientId } from "../../../protocol/messages/types/field_validators.ts";
import type { MemoryMeasure } from "../../../protocol/messages/requests/diagnostics.ts";
import type { ClientState } from "../../state/model/records/client_state.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { memoryOf } from "../../state/model/records/worker_memory.ts";
import { RequestError } from "../../state/model/extension_requests.ts";

/** Minimum and default seconds between two samples. */
const INTERVAL_MIN = 0.01;
const INTERVAL = 0.5;
/** Maximum number of samples per sampler; the oldest are dropped. */
const SAMPLES_MAX = 1_000_000;
/** Maximum number of concurrent samplers per client. */
const SAMPLERS_MAX = 10;

interface Sampler {
  readonly client: ClientId;
  readonly measure: MemoryMeasure;
  readonly interval: number;
  readonly samples: (readonly [time: number, bytes: number])[];
  next: number;
}

/** The memory samplers that clients have started. A sampler stops when its client leaves. */
export class MemorySampler implements Extension {
  readonly #byKey = new StringMap<string, Sampler>();
  #count = 0;

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    memory_sampler_start: (m, { client, measure, interval }) => {
      if (!m.clients.has(client)) throw new RequestError("ValueError", `Client ${client} is not connected`);
      const own = this.#byKey.values().filter((sampler) => sampler.client === client);
      if (own.toArray().length >= SAMPLERS_MAX) {
        throw new RequestError(
          "RuntimeError",
          `Client ${client} already has the maximum of ${SAMPLERS_MAX} memory samplers`,
        );
      }
      const key = `memory-sampler-${this.#count++}`;
      const seconds = Math.max(interval ?? INTERVAL, INTERVAL_MIN);
      const sampler = { client, measure, interval: seconds, samples: [], next: 0 };
      this.#byKey.set(key, sampler);
      sample(m, sampler);
      return key;
    },
    memory_sampler_stop: (_m, { key }) => {
      const sampler = this.#byKey.get(key);
      if (sampler === undefined) throw new RequestError("KeyError", key);
      this.#byKey.delete(key);
      return sampler.samples;
    },
  };

  /** Time of the next sample, in seconds since the epoch. */
  get deadline(): number { // hot: per batch
    if (this.#byKey.size === 0) return Infinity;
    return Math.min(...this.#byKey.values().map(({ next }) => next));
  }

  /** Takes the samples that are due. */
  tick(m: SchedulerMachine): void {
    for (const sampler of this.#byKey.values()) if (sampler.next <= m.now) sample(m, sampler);
  }

  /** Shifts stored times after the wall clock jumped back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    for (const sampler of this.#byKey.values()) sampler.next -= seconds;
  }

  /** Stops the client's samplers. */
  clientLeft(_m: SchedulerMachine, cs: ClientState): void {
    for (const [key, { client }] of this.#byKey) if (client === cs.id) this.#byKey.delete(key);
  }
}

function sample(m: SchedulerMachine, sampler: Sampler): void {
  sampler.samples.push([m.now, memoryOf(m.workers.values())[sampler.measure]]);
  if (sampler.samples.length > SAMPLES_MAX) sampler.samples.splice(0, SAMPLES_MAX / 10);
  sampler.next = m.now + sampler.interval;
}
