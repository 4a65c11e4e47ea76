/** A role whose peers use up its file descriptors. */

import { assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { Client } from "../../mod.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { TestProcess } from "../support/processes.ts";

Deno.test({
  name: "A scheduler that is short of file descriptors refuses connections with a log line, and stays up",
  ignore: Deno.build.os === "windows",
  async fn() {
    await using certificates = await Certificates.make();
    const main = fileURLToPath(new URL("../../scheduler.ts", import.meta.url));
    await using scheduler = new TestProcess({
      command: [
        "sh",
        ...["-c", 'ulimit -n 70 && exec "$@"', "sh"],
        ...[Deno.execPath(), "run", "--no-prompt", "--allow-net", "--allow-read", main],
        ...["--host", "127.0.0.1", "--port", "0", ...certificates.flags("scheduler")],
      ],
    });
    const [, address = "", port] = await scheduler.line(/Scheduler at:\s+(tls:\S+:(\d+))/);
    await using client = await Client.connect(address, { security: certificates.security });
    await client.schedulerInfo(); // opens a pooled connection
    {
      using flood = new DisposableStack();
      for (let i = 0; i < 80; i++) {
        flood.use(await Deno.connect({ hostname: "127.0.0.1", port: Number(port) }));
      }
      await scheduler.line(/Refused a connection from .* limit of open files\. Raise the limit/);
      assertMatch((await client.schedulerInfo()).id, /^Scheduler-/);
    }
    await using later = await Client.connect(address, { security: certificates.security });
    assertMatch((await later.schedulerInfo()).id, /^Scheduler-/);
  },
});
