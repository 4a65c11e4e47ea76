/**
 * Stores the function bodies that clients send. A body is kept while a task refers to it, or while a client
 * that sent it is connected and has not released it. A worker receives a body before the first task that uses
 * it (`docs/internals/wire.md`, "Function bodies").
 */

import { assertTask } from "../../../internal/assert.ts";
import type { UpdateGraph } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { FunctionHash } from "../../../protocol/messages/types/field_validators.ts";
import { functionName } from "../../../protocol/messages/functions/function_name.ts";
import type { Labels } from "../../../protocol/messages/types/run_spec.ts";
import type { ClientState } from "../../state/model/records/client_state.ts";
import type { Check } from "../../state/model/feature_hooks.ts";
import type { Extension, ExtensionHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { TaskGroup } from "../../state/model/records/task_group.ts";
import type { TaskState } from "../../state/model/records/task_state.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";
import type { StoredFacts } from "../../state/model/journal_facts.ts";

/** The serialized body of one function, as a client sent it. */
export class FunctionBody {
  /** SHA-256 of the body. */
  readonly hash: FunctionHash;
  /** The body, see `docs/internals/wire.md`. */
  readonly bytes: Uint8Array;
  /**
   * The labels that a journal of 0.3 has for the body, by the name in the keys. Later ones are the tasks'.
   */
  readonly labels: ReadonlyMap<string, string> | undefined;
  /** Clients that sent the body and did not release it. */
  readonly owners: Set<ClientState> = new Set();
  /** Workers to which the body was sent. */
  readonly workers: Set<WorkerState> = new Set();

  /** Copies `bytes` if it is a view, so that it does not keep the whole message in memory. */
  constructor(hash: FunctionHash, bytes: Uint8Array, labels?: Labels) {
    this.hash = hash;
    this.labels = labels && new Map(labels);
    this.bytes = bytes.byteLength < bytes.buffer.byteLength ? bytes.slice() : bytes;
  }
}

/** All function bodies that a scheduler stores. */
export class FunctionBodies implements Extension {
  readonly #bodies: Map<FunctionHash, FunctionBody> = new Map();
  /** Bodies that each client sent and did not release. */
  readonly #owned: Map<ClientState, Set<FunctionBody>> = new Map();
  /** Bodies that were sent to each worker. */
  readonly #given: Map<WorkerState, Set<FunctionBody>> = new Map();

  /** Handlers of clients' messages, by operation. */
  readonly clientStream: ExtensionHandlers = {
    "client-releases-functions": (m, cs, { functions }) => {
      for (const hash of functions) {
        const body = this.#bodies.get(hash);
        if (body !== undefined) this.#release(m, body, cs);
      }
    },
  };

  /** The bodies, by hash. */
  get bodies(): ReadonlyMap<FunctionHash, FunctionBody> {
    return this.#bodies;
  }

  /**
   * Stores the bodies that come with a graph. A known body is not replaced: bodies with the same hash are
   * equal.
   */
  graphArrived(
    m: SchedulerMachine,
    cs: ClientState | null,
    { functions }: Pick<UpdateGraph, "functions">,
  ): void {
    for (const [hash, bytes] of functions) {
      let body = this.#bodies.get(hash);
      if (body === undefined) {
        this.#bodies.set(hash, body = new FunctionBody(hash, bytes));
        m.journal?.record("function", [hash], { body: body.bytes });
      }
      if (cs === null || body.owners.has(cs)) continue;
      this.#addOwner(body, cs);
      if (cs.session?.isJournaled === true) m.journal?.record("function-owner", [hash, cs.id], {});
    }
  }

  #addOwner(body: FunctionBody, cs: ClientState): void {
    body.owners.add(cs);
    addTo(this.#owned, cs, body);
  }

  restore(m: SchedulerMachine, facts: StoredFacts): void {
    for (const { id: [hash], value } of facts.of("function")) {
      this.#bodies.set(hash, new FunctionBody(hash, value.body, value.labels));
    }
    m.groups.relabel();
    for (const { id } of facts.of("function-owner")) {
      const [body, cs] = [this.#bodies.get(id[0]), m.clients.get(id[1])];
      if (body !== undefined && cs !== undefined) this.#addOwner(body, cs);
      else m.journal?.record("function-owner", id, null);
    }
    for (const body of [...this.#bodies.values()]) {
      if (body.owners.size === 0 && !m.groups.hasFunction(body.hash)) this.#drop(m, body);
    }
  }

  /** Returns the reason to reject a task whose function body is unknown. */
  refusal(hash: FunctionHash): string | undefined {
    return this.#bodies.has(hash) ? undefined : "unknown function";
  }

  functionBody(hash: FunctionHash): Uint8Array | undefined {
    return this.#bodies.get(hash)?.bytes;
  }

  functionLabel(hash: FunctionHash, name: string | undefined): string | undefined { // hot: per group
    const body = this.#bodies.get(hash);
    if (body === undefined) return undefined;
    name ??= functionName(body.bytes);
    return body.labels?.get(name) ?? name;
  }

  /** Sends a task's function body to the worker ahead of the task, unless the worker already has the body. */
  taskPlaced(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void { // hot: per task
    const hash = ts.group.function;
    if (hash === null) return;
    const body = this.#bodies.get(hash);
    assertTask(body !== undefined, ts, "was assigned, but its function has no body");
    if (body.workers.has(ws)) return;
    body.workers.add(ws);
    addTo(this.#given, ws, body);
    m.outbox.sendToWorker(ws, { op: "register-functions", functions: [[hash, body.bytes]] });
  }

  /** Drops the body of a function that no task uses any more, unless a client still owns it. */
  groupEnded(m: SchedulerMachine, group: TaskGroup): void {
    const body = group.function === null ? undefined : this.#bodies.get(group.function);
    if (body?.owners.size === 0 && !m.groups.hasFunction(body.hash)) this.#drop(m, body);
  }

  /** Releases the bodies of a client that left. */
  clientLeft(m: SchedulerMachine, cs: ClientState): void {
    for (const body of [...this.#owned.get(cs) ?? []]) this.#release(m, body, cs);
    this.#owned.delete(cs);
  }

  /** Forgets the bodies that a worker was given. */
  workerLeft(_m: SchedulerMachine, ws: WorkerState): void {
    for (const body of this.#given.get(ws) ?? []) body.workers.delete(ws);
    this.#given.delete(ws);
  }

  #release(m: SchedulerMachine, body: FunctionBody, cs: ClientState): void {
    if (body.owners.delete(cs)) m.journal?.record("function-owner", [body.hash, cs.id], null);
    this.#owned.get(cs)?.delete(body);
    if (body.owners.size === 0 && !m.groups.hasFunction(body.hash)) this.#drop(m, body);
  }

  #drop(m: SchedulerMachine, body: FunctionBody): void {
    this.#bodies.delete(body.hash);
    m.journal?.record("function", [body.hash], null);
    for (const ws of body.workers) {
      this.#given.get(ws)?.delete(body);
      m.outbox.sendToWorker(ws, { op: "free-functions", functions: [body.hash] });
    }
  }

  /** Hashes of the functions whose body a worker was given. */
  givenTo(ws: WorkerState): FunctionHash[] {
    return Array.from(this.#given.get(ws) ?? [], (body) => body.hash);
  }

  /** Checks that each function of a task has a body, and that each body has an owner or a task. */
  validate(m: SchedulerMachine, check: Check): void {
    for (const { function: hash, name } of m.groups.values()) {
      check(hash === null || this.#bodies.has(hash), `the function of task group ${name} has no stored body`);
    }
    for (const body of this.#bodies.values()) {
      const { hash, owners, workers } = body;
      check(
        owners.size > 0 || m.groups.hasFunction(hash),
        `function ${hash} is still stored, but no client or task uses it`,
      );
      for (const cs of owners) {
        check(m.clients.get(cs.id) === cs, `function ${hash} is owned by an unknown client`);
        check(
          this.#owned.get(cs)?.has(body) ?? false,
          `function ${hash} is missing from the list of its owner ${cs.id}`,
        );
      }
      for (const ws of workers) {
        check(m.workers.get(ws.address) === ws, `function ${hash} was sent to an unknown worker`);
        check(
          this.#given.get(ws)?.has(body) ?? false,
          `function ${hash} is missing from the list of its worker ${ws.address}`,
        );
      }
    }
    for (const [ws, given] of this.#given) {
      for (const body of given) {
        check(
          body.workers.has(ws),
          `function ${body.hash} does not list worker ${ws.address}, which received it`,
        );
      }
    }
    for (const [cs, owned] of this.#owned) {
      for (const body of owned) {
        check(body.owners.has(cs), `function ${body.hash} does not list its owner ${cs.id}`);
      }
    }
  }
}

function addTo<Peer>(sets: Map<Peer, Set<FunctionBody>>, peer: Peer, body: FunctionBody): void {
  const set = sets.get(peer);
  if (set === undefined) sets.set(peer, new Set([body]));
  else set.add(body);
}
