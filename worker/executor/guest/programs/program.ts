/** What a program has of its own during its turn in a thread. */

import { NO_PROGRAM, type ProgramId } from "../../../../protocol/messages/types/programs.ts";

/** A program's state in this thread. It is dropped when another program takes its turn. */
export class Program {
  readonly id: ProgramId;
  /** The environment variables that its own process has, and that its code reads by name. */
  readonly expected: Set<string> = new Set();
  /** The environment variables that it has written; undefined for one that it has deleted. */
  readonly variables: Map<string, string | undefined> = new Map();
  /** Whether it has loaded code that can keep state, such as a package. That stays for the thread's life. */
  hasLoadedState = false;

  constructor(id: ProgramId) {
    this.id = id;
  }
}

const OUTSIDE_TASKS = new Program(NO_PROGRAM);
let find = (): Program => OUTSIDE_TASKS;

/** Returns the program of the calling code. */
export function callingProgram(): Program { // hot: per task
  return find();
}

/** Sets the implementation of {@linkcode callingProgram}. */
export function findProgramBy(caller: () => Program): void {
  find = caller;
}
