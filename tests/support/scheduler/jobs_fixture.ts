/** Test fixture: a scheduler's state machine, with helpers that run jobs and read their records. */

import { assert } from "../../../internal/assert.ts";
import type { JobList, JobRecord, TaskCounts } from "../../../protocol/messages/monitoring/jobs.ts";
import type { GraphAnnotations } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import { encodeError } from "../../../protocol/values/errors/remote_error.ts";
import type { AddClient } from "../../../scheduler/state/model/stimulus.ts";
import { ExtensionFixture } from "./extension_fixture.ts";
import { A } from "./scheduler_fixture.ts";
import { namedGraph, taskErred, taskFinished } from "./scheduler_simulation.ts";

/** Returns the counts that are not 0. */
export function nonZero(counts: TaskCounts): Partial<TaskCounts> {
  const { pending, done, failed, skipped, cancelled, retried, cached } = counts;
  const all = Object.entries({ pending, done, failed, skipped, cancelled, retried, cached });
  return Object.fromEntries(all.filter(([, count]) => count !== 0));
}

/** Runs jobs. A program's client and job have the same name. */
export class JobsFixture extends ExtensionFixture {
  /** Registers a client. */
  connect(name: string, more: Partial<AddClient> = {}): ClientId {
    const client = name as ClientId;
    this.handle({ op: "add-client", ask: -1, client, jobName: name, ...more });
    return client;
  }

  /** Submits tasks for the first worker. `"sum-1 load-1 load-2"` is a task of `sum` with two inputs. */
  submit(client: ClientId, tasks: readonly string[], annotations: GraphAnnotations = {}): void {
    const rows = tasks.map((task) => task.split(" ")).map(([key = "", ...inputs]) => [key, inputs] as const);
    const messages = [namedGraph(rows, { workers: [A], allow_other_workers: true, ...annotations })];
    this.handle({ op: "client-messages", client, messages });
  }

  /** Ends a task's run after `seconds`: with this error, or else successfully. */
  run(key: string, seconds = 1, error?: Error): void {
    const { processingOn: ws, runId = -1, stateName } = this.machine.tasks.get(key as Key) ?? {};
    assert(ws !== undefined && ws !== null, `${key} is ${stateName}`);
    const report = error === undefined
      ? taskFinished(key, runId)
      : { ...taskErred(key, runId), exception: encodeError(error) };
    const message = { ...report, startstops: [{ action: "compute", start: 0, stop: seconds }] };
    this.handle({ op: "worker-messages", worker: ws.address, messages: [message as WorkerStreamMessage] });
  }

  /** Releases a client's keys. */
  release(client: ClientId, ...keys: string[]): void {
    this.send(client, { op: "client-releases-keys", keys, client });
  }

  /** Removes a client. */
  leave(client: ClientId, closedGracefully = true): void {
    this.handle({ op: "remove-client", client, closedGracefully });
  }

  /** Returns the record of the job with this name or id. */
  record(job: string): JobRecord {
    const record = this.askItself({ op: "get_job", job });
    assert(typeof record !== "string", String(record));
    return record as JobRecord;
  }

  /** Returns a job's state, and its counts that are not 0. */
  status(job: string): [state: string, counts: Partial<TaskCounts>] {
    const { state, tasks } = this.record(job);
    return [state, nonZero(tasks)];
  }

  /** Returns a page of the list of jobs. */
  list(offset = 0, limit = Infinity): JobList {
    return this.askItself({ op: "list_jobs", offset, limit, state: null }) as JobList;
  }
}
