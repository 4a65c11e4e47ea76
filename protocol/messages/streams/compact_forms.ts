/**
 * Compact forms of the messages that are sent once per task. Only peers that both run this package use them;
 * see `docs/internals/wire.md`.
 *
 * `read` must name every field of its message, so a new field does not compile until its form handles it:
 * either `write` writes it, or `fits` rejects the messages in which it differs from the constant in `read`.
 */

import {
  type CompactForm,
  CompactForms,
  type EveryField,
  type ValueReader,
} from "../../msgpack/compact_forms.ts";
import { EMPTY } from "../types/field_validators.ts";
import type { KeyInMemory } from "./scheduler_to_client.ts";
import type { ComputeTask } from "./scheduler_to_worker.ts";
import { isNative, type NativeSpec } from "../types/run_spec.ts";
import type { StartStop } from "../types/start_stop.ts";
import type { ReleaseWorkerData, TaskFinished } from "./worker_to_scheduler.ts";

/** A task with more dependencies than this is written as a map, which can be decoded incrementally. */
const REFERENCES_MAX = 50;

const NONE: readonly never[] = [];

const computeTask: CompactForm<ComputeTask> = { // hot: per task
  op: "compute-task",
  size: 14,
  fits: ({ run_spec: spec, inputs, actor, span_id: span, skip_rule: rule }) =>
    inputs !== undefined && isNative(spec) && spec[1] instanceof Uint8Array &&
    spec[2].length <= REFERENCES_MAX && !actor && span === null && rule === undefined,
  write(message, to) {
    const spec = message.run_spec as NativeSpec;
    to.value(message.key);
    to.value(message.run_id);
    to.value(message.priority);
    to.repeated(message.stimulus_id);
    to.repeated(message.inputs?.length === 0 ? null : message.inputs);
    to.repeated(spec[0]);
    to.value(spec[1]);
    to.repeated(spec[2].length === 0 ? null : spec[2]);
    to.repeated(spec.at(3));
    to.repeated(message.inline_result === true);
    to.repeated(message.resource_restrictions);
    to.repeated(isEmpty(message.annotations) ? null : message.annotations);
    to.repeated(message.attempt ?? 1);
    to.repeated(message.program);
  },
  read: (from) => ({
    op: "compute-task",
    key: from.next(),
    run_id: from.next(),
    priority: from.next(),
    stimulus_id: from.repeated(),
    who_has: EMPTY,
    nbytes: EMPTY,
    inputs: from.repeated() ?? NONE,
    run_spec: readRunSpec(from),
    inline_result: from.repeated(),
    resource_restrictions: from.repeated(),
    annotations: from.repeated() ?? EMPTY,
    attempt: from.repeated(),
    program: from.repeated() ?? undefined,
    actor: false,
    span_id: null,
    skip_rule: undefined,
  }),
};

function readRunSpec(from: ValueReader): readonly unknown[] { // hot: per task
  const hash = from.repeated();
  const args = from.next();
  const references = from.repeated() ?? NONE;
  const carried = from.repeated();
  return carried === null ? [hash, args, references] : [hash, args, references, carried];
}

const taskFinished: CompactForm<TaskFinished> = { // hot: per task
  op: "task-finished",
  size: 13,
  fits: ({ startstops, metadata, parts, cached }) =>
    startstops.at(-1)?.action === "compute" && isEmpty(metadata) && parts === undefined &&
    cached === undefined,
  write(message, to) {
    const { startstops } = message;
    const run = startstops.at(-1);
    to.value(message.key);
    to.value(message.run_id);
    to.repeated(message.nbytes);
    to.repeated(message.type);
    to.repeated(message.typename);
    to.repeated(message.thread);
    to.value(run?.start);
    to.value(run?.stop);
    to.value(startstops.length === 1 ? null : startstops.slice(0, -1));
    to.repeated(message.stimulus_id);
    to.value(message.result);
    to.value(message.checksum);
    to.repeated(message.omissions ?? null);
  },
  read: (from) => ({
    op: "task-finished",
    status: "OK",
    key: from.next(),
    run_id: from.next(),
    nbytes: from.repeated(),
    type: from.repeated(),
    typename: from.repeated(),
    thread: from.repeated(),
    startstops: readSteps(from),
    stimulus_id: from.repeated(),
    result: from.next() ?? undefined,
    checksum: from.next() ?? undefined,
    omissions: from.repeated() ?? undefined,
    metadata: EMPTY,
    parts: undefined,
    cached: undefined,
  }),
};

/** The step that computes a result. Only a transfer has a source. */
type Run = Omit<StartStop, "source">;

function readSteps(from: ValueReader): unknown { // hot: per task
  const run: EveryField<Run> = { action: "compute", start: from.next(), stop: from.next() };
  const earlier = from.next();
  if (earlier === null) return [run];
  return Array.isArray(earlier) ? [...earlier, run] : earlier; // the message's parser rejects non-arrays
}

const keyInMemory: CompactForm<KeyInMemory> = { // hot: per task
  op: "key-in-memory",
  size: 5,
  fits: ({ type, workers, parts }) => type !== undefined && workers !== undefined && parts === undefined,
  write(message, to) {
    to.value(message.key);
    to.repeated(message.type);
    to.repeated(message.workers);
    to.value(message.result);
    to.value(message.nbytes);
  },
  read: (from) => ({
    op: "key-in-memory",
    key: from.next(),
    type: from.repeated(),
    workers: from.repeated(),
    result: from.next() ?? undefined,
    nbytes: from.next() ?? undefined,
    parts: undefined,
  }),
};

const releaseWorkerData: CompactForm<ReleaseWorkerData> = { // hot: per task
  op: "release-worker-data",
  size: 2,
  fits: () => true,
  write(message, to) {
    to.value(message.key);
    to.repeated(message.stimulus_id);
  },
  read: (from) => ({ op: "release-worker-data", key: from.next(), stimulus_id: from.repeated() }),
};

/** All compact forms. Their order and their fields are part of the wire format (`docs/internals/wire.md`). */
export const COMPACT_FORMS: CompactForms = new CompactForms(
  [computeTask, taskFinished, keyInMemory, releaseWorkerData],
);

function isEmpty(record: object): boolean {
  for (const _ in record) return false;
  return true;
}
