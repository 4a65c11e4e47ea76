/**
 * Makes it safe for a client to repeat a request whose reply it did not get. A client gives each request a
 * slot and a number. The last reply of each slot is committed together with the request's effect.
 */

import { StringMap } from "../../../../internal/collections/string_map.ts";
import type { ClientId } from "../../../../protocol/messages/types/field_validators.ts";
import { SHARED_REQUESTS } from "../../../../protocol/messages/types/journal.ts";
import { RequestError } from "../../model/extension_requests.ts";
import type { Journal } from "../../model/journal.ts";
import type { StoredFacts } from "../../model/journal_facts.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { Request } from "../../model/stimulus.ts";

/** The latest request in a slot. */
interface Slot {
  readonly client: ClientId;
  readonly index: number;
  readonly number: number;
  /** The `ask` id of the attempt that waits for its reply; null if none waits. */
  ask: number | null;
  /** Whether the reply is recorded. */
  readonly runsOnce: boolean;
  /** The recorded reply; undefined until the request has succeeded. */
  outcome: { readonly reply: unknown } | undefined;
}

/** The request slots of all clients. */
export class RepeatedRequests {
  readonly #m: SchedulerMachine;
  readonly #journal: Journal;
  readonly #byClient = new StringMap<ClientId, Map<number, Slot>>();
  readonly #byAsk = new Map<number, Slot>();

  constructor(m: SchedulerMachine, journal: Journal) {
    this.#m = m;
    this.#journal = journal;
  }

  /** Restores the recorded replies. */
  restore(facts: StoredFacts): void {
    for (const { id: [client, index], value: { number, reply } } of facts.of("reply")) {
      this.#slotsOf(client).set(index, {
        client,
        index,
        number,
        ask: null,
        runsOnce: true,
        outcome: { reply },
      });
    }
  }

  /** Returns whether an extension must handle a request. If not, the request has been answered. */
  admit({ ask, request, owner }: Request): boolean {
    const m = this.#m;
    const treatment = SHARED_REQUESTS.get(request.op);
    if (treatment === undefined) return true;
    const id = "request_id" in request ? request.request_id : undefined;
    if (id !== undefined) {
      const [client, index, number] = id;
      const session = m.clients.get(client)?.session;
      if (session?.isJournaled !== true) {
        // The client's slots are gone, so this request may have been handled before.
        return this.#refuse(ask, `Client ${client} has disconnected from the scheduler: create a new client`);
      }
      if (session.owner !== (owner ?? null)) {
        return this.#refuse(
          ask,
          `Client ${client} has connected with another certificate: create a new client`,
        );
      }
      const before = this.#slotsOf(client).get(index);
      if (before !== undefined && number < before.number) return this.#refuse(ask, "The request is outdated");
      if (before?.number === number && before.outcome !== undefined) {
        m.reply(ask, before.outcome.reply);
        return false;
      }
      if (before?.number === number && before.ask !== null) this.#endAttempt(before.ask);
      if (before?.outcome !== undefined) this.#journal.record("reply", [client, index], null);
      const slot = { client, index, number, ask, runsOnce: treatment.runsOnce, outcome: undefined };
      this.#slotsOf(client).set(index, slot);
      this.#byAsk.set(ask, slot);
    }
    const { refusal } = this.#journal;
    if (refusal === undefined || !treatment.needsJournal) return true;
    m.refuse(ask, new RequestError("OSError", `Cannot handle "${request.op}": ${refusal}`));
    return false;
  }

  ended(ask: number, outcome: Slot["outcome"]): void {
    const slot = this.#byAsk.get(ask);
    if (slot === undefined) return;
    this.#byAsk.delete(ask);
    slot.ask = null;
    const { client, index, number } = slot;
    if (outcome === undefined || !slot.runsOnce || this.#byClient.get(client)?.get(index) !== slot) return;
    slot.outcome = outcome;
    this.#journal.record("reply", [client, index], { number, reply: outcome.reply });
  }

  /** Forgets the slots of a client whose session has ended. */
  forget(client: ClientId): void {
    for (const { index, outcome } of this.#byClient.get(client)?.values() ?? []) {
      if (outcome !== undefined) this.#journal.record("reply", [client, index], null);
    }
    this.#byClient.delete(client);
  }

  /** Ends an attempt whose connection the client has given up, before the scheduler noticed that. */
  #endAttempt(ask: number): void {
    this.#m.requests.forget(ask);
    this.#refuse(ask, "The client has repeated this request");
  }

  #refuse(ask: number, message: string): false {
    this.#m.refuse(ask, new RequestError("CancelledError", message));
    return false;
  }

  #slotsOf(client: ClientId): Map<number, Slot> {
    let slots = this.#byClient.get(client);
    if (slots === undefined) this.#byClient.set(client, slots = new Map());
    return slots;
  }
}
