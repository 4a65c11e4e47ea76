/** Each scenario runs in its own process, because all tests of a process share its working directory. */

import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { Certificates } from "../support/clusters/certificates.ts";
import { SCENARIOS } from "../support/fixtures/changed_directory.ts";
import { runToEnd } from "../support/processes.ts";

const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));
const RUN = ["run", "-A", "--no-check", "--config", pathOf("../../deno.json")];

for (const name of Object.keys(SCENARIOS)) {
  Deno.test(`Deno.chdir does not move ${name}`, async () => {
    await using certificates = await Certificates.make();
    const { code, stderr } = await runToEnd({
      command: [Deno.execPath(), ...RUN, pathOf("../support/fixtures/changed_directory.ts"), name],
      cwd: certificates.folder,
    });
    assertEquals(code, 0, stderr);
  });
}
