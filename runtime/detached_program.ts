/** The services that the process of a detached job offers to the clients in its program. */

import type { TaskServices } from "./task_client_interface.ts";

/** Services that the process of a detached job provides to its program. */
export interface DetachedProgram
  extends Pick<TaskServices, "scheduler" | "clientSettings" | "sandbox" | "open"> {
  /** Returns the text of an uploaded file; undefined for any other URL. */
  source(url: string): string | undefined;
  /** Returns what `name` meant in the module at `importer` when the program was submitted, if it is known. */
  resolve(name: string, importer: string): string | undefined;
  /** The exports of each uploaded module that has finished loading, by its URL. Modules add themselves. */
  readonly exports: Map<string, Readonly<Record<string, unknown>>>;
}

/** A registered symbol, because the program may bring its own copy of this package. */
const SERVICES = Symbol.for("@dask/distributed/detachedProgram");

/** Registers the services, before the program starts. */
export function registerDetachedProgram(services: DetachedProgram): void {
  Object.defineProperty(globalThis, SERVICES, { value: services });
}

/** Returns the code that makes the module at `url` add itself to {@linkcode DetachedProgram.exports}. */
export function exportsReport(url: string): string {
  const [self, name] = ["$daskExports", JSON.stringify(url)];
  const services = `globalThis[globalThis.Symbol.for("${SERVICES.description}")]`;
  return `\n;import * as ${self} from ${name}; ${services}.exports.set(${name}, ${self});`;
}

/** Returns the services; undefined unless this thread runs the program of a detached job. */
export function findDetachedProgram(): DetachedProgram | undefined {
  return Reflect.get(globalThis, SERVICES) as DetachedProgram | undefined;
}
