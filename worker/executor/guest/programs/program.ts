/**
 * What one program has of its own in a thread. Its tasks refer to it, so it is freed with the last of them
 * once the thread has forgotten the program.
 */

import { NO_PROGRAM, type ProgramId } from "../../../../protocol/messages/types/programs.ts";

let count = 0;

/** A program's state in this thread. */
export class Program {
  readonly id: ProgramId;
  /** Tells its instances of modules from those of the other programs in this thread. */
  readonly number: number = count++;
  /** The environment variables that its own process has, and that its code reads by name. */
  readonly expected: Set<string> = new Set();
  /** The environment variables that it has written; undefined for one that it has deleted. */
  readonly variables: Map<string, string | undefined> = new Map();
  /** The properties of the platform that it has replaced. */
  readonly replacements: Map<object, PropertyDescriptor> = new Map();
  /** The URLs of the modules that it has imported, directly or not. */
  readonly modules: Set<string> = new Set();
  /** The latest of `modules` for each URL without a query. Stack frames don't show a module's version. */
  readonly versions: Map<string, string> = new Map();

  constructor(id: ProgramId) {
    this.id = id;
  }
}

/** The programs that have had tasks in this thread, and are not forgotten. */
export const programs: Map<ProgramId, Program> = new Map();

/** Returns the state of a program, which is new if the thread does not know it. */
export function programOf(id: ProgramId): Program {
  let program = programs.get(id);
  if (program === undefined) programs.set(id, program = new Program(id));
  return program;
}

let find = (): Program => programOf(NO_PROGRAM);

/** Returns the program of the calling code. */
export function callingProgram(): Program { // hot: per task
  return find();
}

/** Sets the implementation of {@linkcode callingProgram}. */
export function findProgramBy(caller: () => Program): void {
  find = caller;
}
