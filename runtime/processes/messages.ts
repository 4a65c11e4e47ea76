/**
 * How a process of this package and the one that started it speak: a message is a line of JSON. What the
 * starter says comes by stdin, which no other process can read. What the started process says stands on its
 * stdout behind a mark, between the lines that its program writes there.
 *
 * @module
 */

/** The first line that a started process reads. */
export interface FirstLine {
  /** Stands before each message on stdout; nothing else that the process writes can have it by chance. */
  readonly mark: string;
  /** What the process is to do. */
  readonly task: unknown;
}

/** JSON has no infinite numbers; configuration and time-outs do. */
const INFINITE = "\u0000Infinity";

/** Returns `message` as one line, without its end. */
export function toLine(message: unknown): string {
  return JSON.stringify(message, (_key, value: unknown) => {
    return value === Infinity ? INFINITE : value === -Infinity ? `-${INFINITE}` : value;
  });
}

/**
 * Returns the message of a line.
 *
 * @throws {SyntaxError} If it has none.
 */
export function fromLine(line: string): unknown {
  return JSON.parse(line, (_key, value: unknown) => {
    return value === INFINITE ? Infinity : value === `-${INFINITE}` ? -Infinity : value;
  });
}
