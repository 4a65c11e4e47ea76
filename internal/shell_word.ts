/** Quoting for commands that a shell will read. */

/** Quotes a word for a POSIX shell, unless it needs no quotes. */
export function shellWord(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}
