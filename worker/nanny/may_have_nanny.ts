/**
 * Whether workers can have nannies here.
 *
 * @module
 */

/** Whether this process may start others, and can give them what a worker needs. Never asks for it. */
export async function mayHaveNanny(): Promise<boolean> {
  const wanted = [{ name: "run", command: Deno.execPath() }, { name: "net" }, { name: "read" }] as const;
  const found = await Promise.all(wanted.map((one) => Deno.permissions.query(one)));
  return !Deno.build.standalone && found.every(({ state, partial }) => state === "granted" && !partial);
}
