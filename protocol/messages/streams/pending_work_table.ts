/** Combines the pending work that several sources report: the threads of a worker, or the workers. */

import {
  isSameWork,
  mostImportant,
  type PendingWork,
  type PendingWorkChanged,
  type ProgramWork,
} from "../types/pending_work.ts";
import type { ProgramId } from "../types/programs.ts";

/** The pending work of each program, by its source. */
export class PendingWorkTable<Source> {
  readonly #programs = new Map<ProgramId, Map<Source, PendingWork>>();

  /** Returns the programs that have pending work. */
  programs(): Iterable<ProgramId> {
    return this.#programs.keys();
  }

  /** Returns the most important work of a program; null if it has none. */
  ofProgram(program: ProgramId): PendingWork | null {
    return mostImportant(this.#programs.get(program)?.values() ?? []);
  }

  /** Returns the most important work of a source; null if it has none. */
  ofSource(source: Source): PendingWork | null {
    return mostImportant(this.#programs.values().map((sources) => sources.get(source)));
  }

  /** Records a report. Returns the message to pass on, unless that would say nothing new. */
  update(source: Source, { program, pending, lost }: ProgramWork): PendingWorkChanged | undefined {
    const before = this.ofProgram(program);
    const sources = this.#programs.get(program) ?? new Map<Source, PendingWork>();
    if (pending === null) sources.delete(source);
    else sources.set(source, pending);
    if (sources.size === 0) this.#programs.delete(program);
    else this.#programs.set(program, sources);
    const after = this.ofProgram(program);
    if (lost === null && isSameWork(before, after)) return undefined;
    return { op: "pending-work", program, pending: after, lost };
  }

  /** Forgets a source that has ended, whose writes are lost for `reason`. Returns the messages to pass on. */
  removeSource(source: Source, reason: string): PendingWorkChanged[] {
    return [...this.#programs].flatMap(([program, sources]) => {
      const work = sources.get(source);
      const lost = work?.kind === "write" ? `${work.description} was cut off, because ${reason}` : null;
      return this.update(source, { program, pending: null, lost }) ?? [];
    });
  }

  /** Forgets a program. */
  removeProgram(program: ProgramId): void {
    this.#programs.delete(program);
  }
}
