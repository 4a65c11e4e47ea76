/** Tables on hosts with private disks: pieces travel over the network, and only shared files are used. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { cpSync } from "node:fs";
import { checkoutFiles, root } from "../../../tools/common/package.ts";
import { HAS_NAMESPACES, Hosts } from "../../support/hosts/hosts.ts";
import { runToEnd } from "../../support/processes.ts";
import { openReference } from "../../support/table/reference.ts";

Deno.test("A Table runs on hosts with private disks", { ignore: !HAS_NAMESPACES }, async () => {
  using _ = await openReference(); // the hosts are offline, and use this machine's cache
  const { denoDir } = JSON.parse((await runToEnd({ command: [Deno.execPath(), "info", "--json"] })).stdout);
  await using hosts = await Hosts.start();
  const [head, a, b] = [
    await hosts.add("head", "public"),
    await hosts.add("a", "public"),
    await hosts.add("b", "public"),
  ];
  const { disk } = hosts;
  const checkout = `${disk}/shared/package/`;
  for (const path of (await checkoutFiles()).filter((path) => !/^(tests|docs|bench)\//.test(path))) {
    cpSync(new URL(path, root), checkout + path);
  }
  const env = ["HOME", "NPM_CONFIG_REGISTRY"].filter((name) => Deno.env.has(name)).map((name) =>
    `${name}=${Deno.env.get(name)}`
  );
  const deno = `env ${
    env.join(" ")
  } DENO_DIR=${denoDir} deno run -A --no-lock --cached-only --config ${checkout}deno.json`;
  await head.run(`${deno} ${checkout}dask.ts certs ${disk}/shared/certs --address ${head.address}`);
  await head.start(`${deno} ${checkout}dask.ts scheduler --config ${disk}/shared/certs/scheduler.yaml`).line(
    /Scheduler at/,
  );
  await Promise.all([a, b].map(async (host, i) => {
    const flags =
      `--config ${disk}/shared/certs/worker.yaml --nthreads 1 --no-nanny --local-directory ${disk}/scratch`;
    await host.start(`env TZ=${["Asia/Tokyo", "America/Lima"][i]} ${deno} ${checkout}dask.ts worker ${flags}`)
      .line(/Registered to/);
  }));
  const rows = Array.from({ length: 4000 }, (_, i) => `${i},${i % 10}\n`).join("");
  Deno.writeTextFileSync(`${disk}/shared/in.csv`, `id,k\n${rows}`);
  Deno.mkdirSync(`${disk}/shared/events`);
  for (const n of [9, 100, 10.5]) Deno.writeTextFileSync(`${disk}/shared/events/${n}.jsonl`, `{"n":${n}}\n`);
  a.write("private.csv", "id,k\n1,2\n");
  head.write(
    "home/main.js",
    `import { Client } from "${checkout}mod.ts";
    import { readCsv, readNdjson, readParquet } from "${checkout}table.ts";
    await using client = await Client.connect(undefined, { config: "${disk}/shared/certs/client.yaml" });
    const read = (path, on = client) => readCsv(on, "${disk}/" + path, { columns: { id: "number", k: "number" }, blockSize: 4000 });
    const sides = await Promise.all(Object.keys(await client.nthreads()).map((worker) =>
      read("shared/in.csv", client.with({ workers: [worker] })).withColumns({ hour: "hour(to_timestamp(0))" }).persist()));
    await read("shared/in.csv").join(sides[0].concat(sides[1]), ["id", "k"], { partitions: 4 }).writeParquet("${disk}/shared/out");
    await read("shared/in.csv").filter("id < 0").writeParquet("${disk}/shared/none");
    const codeOf = (job) => job.catch((error) => error.code + ": " + error.message);
    console.log(JSON.stringify([
      await readParquet(client, "${disk}/shared/out").aggregate(["hour"], { sum: "sum(id)" }).toArray(),
      await readParquet(client, "${disk}/shared/none").schema(),
      await codeOf(read("private.csv").count()),
      await codeOf(read("shared/in.csv").writeParquet("${disk}/out")),
      await readCsv(client, "${disk}/shared/in.csv", { blockSize: 4000 }).aggregate([], { id: "max(id)" }).toArray(),
      await readNdjson(client, "${disk}/shared/events").aggregate([], { n: "max(n)" }).toArray(),
    ], (_, value) => typeof value === "bigint" ? Number(value) : value));`,
  );
  const [sums, columns, unshared, scattered, ...inferred] = JSON.parse(
    (await head.run(`${deno} main.js`)).stdout,
  );
  assertEquals(sums, [{ hour: 0, sum: 3999 * 4000 }]);
  assertEquals(columns, { id: "DOUBLE", k: "DOUBLE" });
  assertEquals(inferred, [[{ id: 3999 }], [{ n: 100 }]]);
  assertMatch(unshared, /^NOT_SHARED: Cannot read/);
  assertMatch(scattered, /^NOT_SHARED: Cannot write/);

  const sql =
    `${deno} ${checkout}dask.ts sql --config ${disk}/shared/certs/client.yaml "select max(id) from t"`;
  assertMatch((await head.run(`${sql} --table t=${disk}/shared/out`)).stdout, /\n *3999\.0\n$/);
  head.write("home/own.csv", "id\n1\n");
  const error = await assertRejects(() => head.run(`${sql} --table t=own.csv`), Error);
  assertMatch(error.message, /ended with 1:\ndask: Cannot read own\.csv: .* but not for workers/);
});
