/**
 * Programs, the unit that workers keep apart. A program is a client, together with the clients that its tasks
 * open. The id of such a client contains its program, so a journal and Dask's scheduler keep that too.
 *
 * A scheduler with TLS names each program to its workers by a ticket: the id with a signature. Workers treat
 * it as the id, so it comes with each task, and the task's client presents it to join the program.
 */

import type { ClientId } from "./field_validators.ts";

/** A program: the id of its first client. */
export type ProgramId = string & { readonly __brand: "ProgramId" };

/** The program of tasks whose client is not known. It never counts as connected. */
export const NO_PROGRAM = "" as ProgramId;

/** How the id of a task's client begins. `worker/python/scheduler_plugin.py` reads this form too. */
const OF_TASK = "Client-of(";

/** Number of hexadecimal digits in a ticket's signature. */
export const SIGNATURE_LENGTH = 32;

const SIGNATURE = new RegExp(`#[\\da-f]{${SIGNATURE_LENGTH}}$`);

/** Returns the ticket with this program and signature. */
export function signedTicket(program: ProgramId, signature: string): ProgramId {
  return `${program}#${signature}` as ProgramId;
}

/** Returns the program that a ticket names. An id without a signature names itself. */
export function programOfTicket(ticket: string): ProgramId {
  return ticket.replace(SIGNATURE, "") as ProgramId;
}

/** Returns the `name` for a client that a task opens, from the task's program or ticket. */
export function taskClientName(ticket: string): string {
  return `of(${programOfTicket(ticket)})`;
}

/** Whether a task opened this client. */
export function isTaskClient(client: ClientId): boolean {
  return client.startsWith(OF_TASK);
}

/** Returns the program that a client belongs to. */
export function programOf(client: ClientId): ProgramId { // hot: per task
  const id: string = client;
  return (id.startsWith(OF_TASK) ? id.slice(OF_TASK.length, id.lastIndexOf(")")) : id) as ProgramId;
}

/** Returns the `name` that a client was given, which its id has before a UUID; undefined if it has none. */
export function nameOf(client: ClientId): string | undefined {
  return /^Client-(.+)-[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/s.exec(client)?.[1];
}
