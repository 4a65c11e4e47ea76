/** The manual's pattern for a connection, which writes to a log when it is opened and closed. */

let database: Promise<void> | undefined;

async function open(log: string): Promise<void> {
  await Deno.writeTextFile(log, "opened\n", { append: true });
  addEventListener("unload", () => Deno.writeTextFileSync(log, "closed\n", { append: true }));
}

/** Each row is the path of the log. */
export async function insert(rows: string[]): Promise<number[]> {
  await (database ??= open(rows[0] as string));
  return [rows.length];
}
