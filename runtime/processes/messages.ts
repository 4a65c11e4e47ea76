/**
 * The message format between a parent process and its child: one line of JSON per message. The parent writes
 * to the child's stdin, which no other process can read. The child writes to stdout, with a marker before
 * each message to separate it from ordinary output.
 */

/** The first line that a child process reads. */
export interface FirstLine {
  /** Random marker before each message on stdout, which ordinary output won't contain by chance. */
  readonly mark: string;
  /** The child's instructions. */
  readonly task: unknown;
}

/** Stands in for `Infinity`, which JSON lacks but settings and timeouts use. */
const INFINITE = "\u0000Infinity";

/** Encodes `message` as one line, without a newline. */
export function toLine(message: unknown): string {
  return JSON.stringify(message, (_key, value: unknown) => {
    return value === Infinity ? INFINITE : value === -Infinity ? `-${INFINITE}` : value;
  });
}

/**
 * Decodes the message in a line.
 *
 * @throws {SyntaxError} If the line is not valid JSON.
 */
export function fromLine(line: string): unknown {
  return JSON.parse(line, (_key, value: unknown) => {
    return value === INFINITE ? Infinity : value === `-${INFINITE}` ? -Infinity : value;
  });
}
