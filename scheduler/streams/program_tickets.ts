/**
 * Issues and checks the tickets with which the clients of tasks join their programs. A ticket is the
 * program's id with an HMAC of it, so the scheduler stores only one key, and a task costs one look-up.
 */

import { createHmac, randomBytes } from "node:crypto";
import type { Comm } from "../../comm/core/comm.ts";
import type { RegisterClient } from "../../protocol/messages/requests/membership.ts";
import { type ClientId, NAME_MAX } from "../../protocol/messages/types/field_validators.ts";
import {
  isTaskClient,
  type ProgramId,
  programOf,
  SIGNATURE_LENGTH,
  signedTicket,
} from "../../protocol/messages/types/programs.ts";
import type { FactChange, StoredFacts } from "../state/model/journal_facts.ts";
import { proofOf } from "./authorization.ts";

/** Maximum number of tickets that are cached. */
const CACHED_MAX = 10_000;

/** The tickets of a scheduler with TLS. Without TLS, every client may do everything, and needs none. */
export class ProgramTickets {
  readonly #key: Uint8Array;
  readonly #cached = new Map<ProgramId, ProgramId>();

  /** Takes the key of the previous scheduler, whose tasks may still be running, or else makes one. */
  constructor(facts: StoredFacts) {
    this.#key = facts.of("ticket-key")[0]?.value.key ?? Uint8Array.from(randomBytes(32));
  }

  /** The fact that a journal must have before the first ticket is sent. */
  get fact(): FactChange<"ticket-key"> {
    return { kind: "ticket-key", id: [], value: { key: this.#key } };
  }

  /** Returns the ticket of a program. */
  readonly ticketOf = (program: ProgramId): ProgramId => { // hot: per task
    let ticket = this.#cached.get(program);
    if (ticket !== undefined) return ticket;
    if (this.#cached.size >= CACHED_MAX) this.#cached.clear();
    this.#cached.set(program, ticket = this.#sign(program));
    return ticket;
  };

  #sign(program: ProgramId): ProgramId {
    const signature = createHmac("sha256", this.#key).update(program).digest("hex");
    return signedTicket(program, signature.slice(0, SIGNATURE_LENGTH));
  }

  /** Whether `client` is that of a task, and `ticket` is that of its program. */
  proves(client: ClientId, ticket = ""): boolean {
    // Comparing hashes takes a time that says nothing about the ticket.
    return isTaskClient(client) && proofOf(ticket) === proofOf(this.#sign(programOf(client)));
  }

  /** Returns why a new client may not have its id or its task; undefined if it may. */
  refusal({ client, task, ticket }: RegisterClient, comm: Comm): string | undefined {
    if (comm.tls === undefined) return undefined;
    const refused = (why: string) => `Cannot register client "${client}": ${why}`;
    if (this.#sign(programOf(client)).length > NAME_MAX) return refused("its name is too long");
    if ((!isTaskClient(client) && task === undefined) || this.proves(client, ticket)) return undefined;
    return refused(
      "it claims to be the client of a task, but lacks the ticket that comes with the task. In a task, call " +
        'workerClient; elsewhere, choose a name that does not begin with "of("',
    );
  }
}
