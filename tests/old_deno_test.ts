/** A Deno that is too old is told so, before it uses its faulty TLS. */

import { assertEquals, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { runToEnd } from "./support/processes.ts";

const PROGRAM = `
import { Client, Scheduler } from "${import.meta.resolve("../mod.ts")}";
const as = (deno) => Object.defineProperty(Deno, "version", { value: { ...Deno.version, deno } });
const tried = (started) => started.then((role) => role.close().then(() => "ok"), (e) => e.code + " " + e.message);
await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0 });
for (const version of ["2.8.0", "2.9.9", "2.9.10+1a2b3c4", "2.10.0", "3.0.0-rc.1"]) {
  as(version);
  console.log(await tried(Client.connect(scheduler.address)));
}
as("2.8.0");
console.log(await tried(Scheduler.start({ host: "127.0.0.1", port: 0 })));`;

Deno.test("Roles and clients refuse to run on a Deno version that is too old, and say what to do", async () => {
  const config = fileURLToPath(new URL("../deno.json", import.meta.url));
  const { stdout, stderr } = await runToEnd({ command: [Deno.execPath(), "eval", "-c", config, PROGRAM] });
  const lines = stdout.trim().split("\n");
  const refused = "NEEDS_DENO";
  assertEquals(
    lines.map((line) => line.split(" ")[0]),
    [refused, refused, "ok", "ok", "ok", refused],
    stderr,
  );
  assertMatch(lines[0] ?? "", /needs Deno 2\.9\.10 or later, and this is 2\.8\.0: .*deno upgrade/);
});
