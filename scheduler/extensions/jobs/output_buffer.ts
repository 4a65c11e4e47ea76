/** The last lines of one job's output, in pages that are stored and dropped as a whole. */

import { sum } from "../../../internal/sum.ts";
import type { JobLine, JobOutput } from "../../../protocol/messages/monitoring/jobs.ts";
import type { GetJobOutput } from "../../../protocol/messages/requests/jobs.ts";
import {
  keptText,
  lineSize,
  OUTPUT_SIZE_MAX,
  type OutputLine,
} from "../../../protocol/messages/streams/job_output.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { Journal } from "../../state/model/journal.ts";
import type { Fact, OutputLineFact } from "../../state/model/journal_facts.ts";

/** Size at which a page is full. A commit writes the pages that have changed, so they are small. */
const PAGE_SIZE = OUTPUT_SIZE_MAX / 100;
/** Size at which a reply is full. */
const REPLY_SIZE = OUTPUT_SIZE_MAX / 4;

/** What the key of a call adds to the key of its actor. */
const CALL_NUMBER = /#\d+$/;

interface Page {
  /** Position of the first line. */
  readonly start: number;
  readonly lines: OutputLineFact[];
  /** Sum of {@linkcode lineSize} over the lines. */
  size: number;
}

/** A job's output. Positions also count the dropped lines, so a gap between two gives their number. */
export class OutputBuffer {
  /** Sum of {@linkcode lineSize} over the kept lines. */
  size = 0;
  readonly #job: string;
  /** Oldest first. */
  readonly #pages: Page[] = [];
  /** Position of the next line. */
  #end = 0;
  /** Number of lines of a detached job's program that have arrived or were dropped. */
  #programLines = 0;

  constructor(job: string) {
    this.#job = job;
  }

  /** Returns the buffer that a journal has stored. */
  static restore(
    { id: [job], value }: Fact<"job-output">,
    pages: readonly Fact<"job-lines">[],
  ): OutputBuffer {
    const buffer = new OutputBuffer(job);
    buffer.#end = value.end;
    buffer.#programLines = value.programLines;
    for (const { id: [, start], value: { lines } } of pages.toSorted((a, b) => a.id[1] - b.id[1])) {
      buffer.#pages.push({ start, lines: [...lines], size: sum(lines, lineSize) });
    }
    buffer.size = sum(buffer.#pages, ({ size }) => size);
    return buffer;
  }

  /** Adds lines, which follow `dropped` lines that never arrive. */
  add(journal: Journal | null, dropped: number, lines: readonly OutputLine[]): void {
    this.#end += dropped;
    for (const line of lines) this.#addLine(journal, line);
    while (this.size > OUTPUT_SIZE_MAX) this.dropPage(journal);
    journal?.record("job-output", [this.#job], { end: this.#end, programLines: this.#programLines });
  }

  /** Adds those lines of the job's program that are new. `first` is the number of lines before them. */
  addOfProgram(journal: Journal | null, first: number, lines: readonly OutputLine[]): void {
    const known = this.#programLines;
    this.#programLines = Math.max(known, first + lines.length);
    this.add(journal, Math.max(first - known, 0), lines.slice(Math.max(known - first, 0)));
  }

  #addLine(journal: Journal | null, { time, key, level, text }: OutputLine): void {
    const stream = level === "warning" || level === "error" ? "stderr" : "stdout";
    const line = {
      position: this.#end++,
      time,
      key,
      stream,
      text: keptText(text),
    } as const;
    const last = this.#pages.at(-1);
    const page = last !== undefined && last.size < PAGE_SIZE
      ? last
      : { start: line.position, lines: [], size: 0 };
    if (page !== last) this.#pages.push(page);
    page.lines.push(line);
    page.size += lineSize(line);
    this.size += lineSize(line);
    journal?.recordLater("job-lines", [this.#job, page.start], () => ({ lines: [...page.lines] }));
  }

  /** Drops the oldest lines. */
  dropPage(journal: Journal | null): void {
    const page = this.#pages.shift();
    if (page === undefined) return;
    this.size -= page.size;
    journal?.record("job-lines", [this.#job, page.start], null);
  }

  /** Drops all lines, and deletes the buffer from the journal. */
  delete(journal: Journal | null): void {
    while (this.#pages.length > 0) this.dropPage(journal);
    journal?.record("job-output", [this.#job], null);
  }

  /** Answers a request with the lines that there are now. */
  read({ from, key, last }: GetJobOutput, hasEnded: boolean): JobOutput {
    const isWanted = (line: OutputLineFact) =>
      key === null ||
      (line.key !== null && [keyText(line.key), line.key.replace(CALL_NUMBER, "")].includes(key));
    let next = Math.min(from, this.#end);
    if (last !== null) next = Math.max(next, this.#startOfLast(last, isWanted));
    const lines: JobLine[] = [];
    let [dropped, size] = [0, 0];
    for (const kept of this.#linesFrom(next)) {
      if (size >= REPLY_SIZE) return { lines, dropped, next, hasMore: true, isLast: false };
      const { position, ...line } = kept;
      // The dropped lines may have been those of any task, so a filtered reply has only their total.
      const isBetween = key === null && lines.length > 0;
      if (!isBetween) dropped += position - next;
      if (isWanted(kept)) {
        lines.push({ ...line, dropped: isBetween ? position - next : 0 });
        size += lineSize(kept);
      }
      next = position + 1;
    }
    if (lines.length === 0) [dropped, next] = [dropped + this.#end - next, this.#end];
    const hasMore = next < this.#end;
    return { lines, dropped, next, hasMore, isLast: hasEnded && !hasMore };
  }

  /** Returns the position of the last `count` wanted lines; 0 if fewer are kept. */
  #startOfLast(count: number, isWanted: (line: OutputLineFact) => boolean): number {
    if (count === 0) return this.#end;
    return this.#linesFrom(0).filter(isWanted).toArray().at(-count)?.position ?? 0;
  }

  *#linesFrom(position: number): Generator<OutputLineFact> {
    const first = Math.max(this.#pages.findLastIndex(({ start }) => start <= position), 0);
    for (const { lines } of this.#pages.slice(first)) {
      yield* lines.filter((line) => line.position >= position);
    }
  }
}
