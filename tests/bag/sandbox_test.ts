/** Bags in a sandbox that limits reading, and therefore has no npm. */

import { assertEquals, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { PACKAGE } from "../../runtime/modules/package_files.ts";
import { Folder } from "../support/files/files.ts";
import { runToEnd } from "../support/processes.ts";
import { checkoutPackages } from "../../tools/release/jsr_package.ts";
import { startRegistry } from "../support/servers/jsr_registry.ts";
import { HAS_S3_SERVER, S3_CREDENTIALS, startS3Server } from "../support/servers/s3_server.ts";

/** Copies a CSV file to Parquet and to S3 and back, in a sandbox that the worker or the client chooses. */
const program = (main: string, bag: string) => `
import { LocalCluster } from "${main}";
import { from, readCsv, readParquet } from "${bag}";
const [chooser, data, endpoint] = Deno.args;
const permissions = { read: [data], write: [data], net: [new URL(endpoint).host], env: ["AWS_*"] };
if (Deno.env.has("JSR_URL")) permissions.import = [new URL(Deno.env.get("JSR_URL")).host];
await using cluster = await LocalCluster.start({
  ...{ nWorkers: 1, threadsPerWorker: 1, executor: "processes", processes: true },
  ...chooser === "worker" && { taskPermissions: permissions },
});
await using whole = await cluster.connectClient();
const client = chooser === "worker" ? whole : whole.with({ permissions });
const [columns, s3] = [{ id: "number", name: "string" }, { endpoint }];
await readCsv(client, data + "/in.csv", { columns }).writeParquet(data + "/parquet");
await readParquet(client, data + "/parquet", { columns }).writeCsv("s3://bucket/" + chooser, { s3 });
const rows = await readCsv(client, "s3://bucket/" + chooser, { columns, s3 }).toArray();
const failureOf = (fn, arg) => client.submit(fn, arg).result().then(() => "none", (error) => error.message);
const outside = await failureOf((path) => Deno.readTextFile(path), data + "/../main.js");
const npm = await failureOf((name) => import(name), "npm:js-yaml@4.1.1");
const unimported = await from(whole.with({ permissions: "none" }), [1]).count().catch((error) => error.message);
console.log(JSON.stringify({ rows, outside, npm, unimported }));
`;

for (const origin of ["a checkout", "a registry"]) {
  for (const chooser of ["worker", "client"]) {
    const name =
      `A Bag uses CSV, Parquet and S3 in the ${chooser}'s sandbox, with the package from ${origin}`;
    Deno.test(name, { ignore: !HAS_S3_SERVER }, async () => {
      using folder = new Folder();
      folder.file("data/in.csv", 'id,name\n1,"a,b"\n2,c\n');
      folder.file("s3/bucket/.keep", "");
      await using server = await startS3Server(`${folder.path}/s3`);
      await using registry = origin === "a registry"
        ? await startRegistry(await checkoutPackages())
        : undefined;
      const main = folder.file(
        "main.js",
        registry === undefined
          ? program(`${PACKAGE}mod.ts`, `${PACKAGE}bag.ts`)
          : program("jsr:@dask/distributed", "jsr:@dask/distributed/bag"),
      );
      const flags = registry === undefined ? [`--config=${fileURLToPath(PACKAGE)}deno.json`] : [];
      const { code, stdout, stderr } = await runToEnd({
        command: [
          Deno.execPath(),
          "run",
          "--quiet",
          "-A",
          ...flags,
          main,
          chooser,
          `${folder.path}/data`,
          server.endpoint,
        ],
        cwd: folder.path,
        // With a registry, the cache is empty, so that the worker must download the libraries.
        env: {
          ...S3_CREDENTIALS,
          ...registry && { JSR_URL: registry.url, DENO_DIR: `${folder.path}/cache` },
        },
      });
      assertEquals(code, 0, stderr);
      const { rows, outside, npm, unimported } = JSON.parse(stdout);
      assertEquals(rows, [{ id: 1, name: "a,b" }, { id: 2, name: "c" }]);
      assertMatch(outside, /^Requires read access/);
      assertMatch(npm, /may not import from npm/);
      assertMatch(
        `${unimported}`,
        registry ? /^Cannot run a Bag( or Table)? on this worker.*Requires import access/ : /^1$/,
      );
    });
  }
}
