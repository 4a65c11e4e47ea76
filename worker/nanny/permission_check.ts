/** Checks whether this process has the permissions to run workers under nannies. */

/** Whether this process may spawn Deno, and grant it unrestricted net and read access. Never prompts. */
export async function mayHaveNanny(): Promise<boolean> {
  const wanted = [{ name: "run", command: Deno.execPath() }, { name: "net" }, { name: "read" }] as const;
  const found = await Promise.all(wanted.map((one) => Deno.permissions.query(one)));
  return !Deno.build.standalone && found.every(({ state, partial }) => state === "granted" && !partial);
}
