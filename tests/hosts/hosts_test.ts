// One cluster of hosts with private disks, set up as the README says. The program runs on the first host.
import { assert, assertEquals, assertMatch, assertNotMatch, assertStringIncludes } from "@std/assert";
import { HAS_NAMESPACES, type Host, Hosts } from "../support/hosts/hosts.ts";

const README = Deno.readTextFileSync(new URL("../../README.md", import.meta.url));
const TWO_MACHINES = README.slice(README.indexOf("## Two machines")).split(/^## /m)[1] ?? "";
/** What the package `top` exports on the program's host. The workers' mirror has later dependencies. */
const TOP = ["top 1.0.0", "leaf 1.0.0", "old 1.0.0", "leaf 1.0.0"];

Deno.test("A cluster of hosts with private disks", { ignore: !HAS_NAMESPACES }, async (t) => {
  await using hosts = await Hosts.start();
  const [head, a, b] = [
    await hosts.add("head", "public"),
    await hosts.add("a", "mirror"),
    await hosts.add("b", "mirror"),
  ];
  const { disk } = hosts;

  /** Starts a program that prints the outcomes of its calls of `show`. */
  const start = (
    project: string,
    body: string,
    { imports = "", flags = "--allow-net --allow-read --allow-sys" } = {},
  ) => {
    head.write(
      `${project}/main.ts`,
      `import { Client } from "jsr:@dask/distributed";
      import * as bag from "jsr:@dask/distributed/bag";
      ${imports}
      await using client = await Client.connect(undefined, { config: "${disk}/home/certs/client.yaml" });
      const show = async (job) => console.log(JSON.stringify(await job.catch((error) => error.code + ": " + error.message)));
      const onEach = async (fn, ...args) => {
        for (const name of ["a", "b"]) await show(client.with({ workers: [name] }).submit(fn, ...args).result());
      };
      ${body}`,
    );
    return head.start(`deno run --no-prompt ${flags} main.ts`, project);
  };
  const finish = async (program: ReturnType<typeof start>) => {
    assertEquals((await program.ended).code, 0, program.stderr);
    return program.stdout.split("\n").filter((line) => /^[["\d]/.test(line)).map((line) => JSON.parse(line));
  };
  const run = (...args: Parameters<typeof start>) => finish(start(...args));
  const startWorker = async (host: Host, flags: string) => {
    const credentials = host === a ? "--join token" : "--config worker.yaml";
    const worker = host.start(`dask worker ${credentials} --nthreads 1 ${flags}`);
    await worker.line(/Registered to/);
    return worker;
  };
  const workers: Awaited<ReturnType<typeof startWorker>>[] = [];

  const isUp = await t.step(`run the README's "Two machines"`, async () => {
    const commands = Array.from(
      TWO_MACHINES.matchAll(/^(?:deno install|dask) [^#\n]+/gm),
      ([line]) => line.replace("10.0.0.5", head.address),
    );
    const [install = "", certs = "", token = "", scheduler = "", worker] = commands;
    assertEquals(worker?.trim(), "dask worker --join token");
    await Promise.all([head, a, b].map((host) => host.run(install)));
    await head.run(certs);
    await head.run(token);
    await head.start(scheduler).line(/Scheduler at/);
    a.write("home/token", Deno.readTextFileSync(head.outside("home/token")));
    b.write("home/worker.yaml", Deno.readTextFileSync(head.outside("home/certs/worker.yaml")));
    workers.push(
      ...await Promise.all([startWorker(a, "--name a"), startWorker(b, "--name b --executor processes")]),
    );
    head.write("home/main.ts", /```ts\n(.*?)```/s.exec(TWO_MACHINES)?.[1] ?? "");
    assertEquals((await head.run("deno run --allow-net --allow-read main.ts")).stdout, "42\n");
  });
  if (!isUp) return;

  const TASKS = 'import { list } from "./tasks.ts";';
  const tasks = (specifier: string) => `import top from "${specifier}"; export const list = () => top;`;

  await t.step("import a package by npm:, with the dependencies that the program has loaded", async () => {
    // The workers' Deno now has the latest dependencies, and keeps them.
    const latest = ["top 1.0.0", "leaf 1.1.0", "old 1.1.0", "leaf 1.1.0"];
    assertEquals(
      await run("computed", `await onEach(async (name) => (await import(name)).default, "npm:top@1.0.0");`),
      [latest, latest],
    );
    head.write("plain/tasks.ts", tasks("npm:top@1.0.0"));
    assertEquals(await run("plain", "await onEach(list);", { imports: TASKS }), [TOP, TOP]);
  });

  await t.step("run two programs at a time whose packages have different dependencies", async () => {
    const ask = `await onEach(async (name) => (await import(name)).default[1], "npm:top@1.0.0");`;
    const first = start(
      "computed",
      `${ask} console.log("waiting"); await Deno.stdin.read(new Uint8Array(1));`,
    );
    await first.line(/waiting/, { stream: "stdout" });
    assertEquals(await run("plain", "await onEach(list);", { imports: TASKS }), [TOP, TOP]);
    await first.write("\n");
    assertEquals((await finish(first))[0], "leaf 1.1.0");
  });

  await t.step("import a package in a local cluster that may not read Deno's cache", async () => {
    const body = "await using local = await Client.connect(); await show(local.submit(list).result());";
    assertEquals(
      await run("plain", body, { imports: TASKS, flags: `--allow-net --allow-read=.,${disk}/home/certs` }),
      [TOP],
    );
  });

  await t.step("import packages by an import map, with the dependencies of the lock file", async () => {
    head.write(
      "mapped/deno.json",
      JSON.stringify({ imports: { top: "npm:top@^1", tree: "jsr:@test/tree@^1" } }),
    );
    head.write(
      "mapped/tasks.ts",
      `import { currentTask } from "jsr:@dask/distributed/task"; import top from "top"; import tree from "tree";
      export const list = () => [...top, ...tree, currentTask().attempt];`,
    );
    const wanted = [...TOP, "twig 1.0.0", "leaf 1.0.0", 1];
    assertEquals(await run("mapped", "await onEach(list);", { imports: TASKS }), [wanted, wanted]);
    // The program has only the lock file: it has never downloaded or loaded the packages.
    const cache = head.outside("home/.cache/deno/npm");
    for (const { name } of Deno.readDirSync(cache)) {
      Deno.removeSync(`${cache}/${name}/top`, { recursive: true });
    }
    const remote = `await onEach(remoteModule(import.meta.resolve("./tasks.ts"), { upload: true }).list);`;
    assertEquals(
      await run("mapped", remote, { imports: 'import { remoteModule } from "jsr:@dask/distributed";' }),
      [wanted, wanted],
    );
  });

  await t.step("import a package by package.json, unless the program has patched it", async () => {
    head.write("node/package.json", JSON.stringify({ type: "module", dependencies: { top: "^1" } }));
    head.write("node/deno.json", JSON.stringify({ nodeModulesDir: "auto" }));
    head.write("node/tasks.ts", tasks("top"));
    assertEquals(await run("node", "await onEach(list);", { imports: TASKS }), [TOP, TOP]);
    const cached =
      `await show(client.with({ cache: "../shared/packages", pure: true }).submit(list).result());`;
    assertEquals(await run("node", cached, { imports: TASKS }), [TOP]);
    const file = head.outside("node/node_modules/.deno/leaf@1.0.0/node_modules/leaf/index.js");
    Deno.removeSync(file); // it is a hard link into the cache
    Deno.writeTextFileSync(file, 'export default ["patched"];');
    for (const outcome of await run("node", `await onEach(list); ${cached}`, { imports: TASKS })) {
      assertMatch(outcome, /npm:leaf@1.0.0 on this worker is not the program's/);
    }
  });

  await t.step("send a function with a captured import, or with an import()", async () => {
    const body = `await onEach(() => top); await onEach(async () => (await import("npm:top@^1")).default);`;
    assertEquals(await run("captured", body, { imports: 'import top from "npm:top@^1";' }), [
      TOP,
      TOP,
      TOP,
      TOP,
    ]);
  });

  await t.step("refuse the public package that has the name of a private one", async () => {
    head.write("corp/deno.json", "{}");
    head.write("corp/.npmrc", `@corp:registry=${hosts.registries.corp}\n`);
    head.write("corp/tasks.ts", tasks("npm:@corp/rates@1.0.0"));
    const remote = `await onEach(remoteModule(import.meta.resolve("./tasks.ts"), { upload: true }).list);`;
    const unloaded = await run("corp", remote, {
      imports: 'import { remoteModule } from "jsr:@dask/distributed";',
    });
    const body =
      `await onEach(list); await onEach(async () => (await import("npm:@corp/rates@1.0.0")).default);`;
    const outcomes = [...unloaded, ...await run("corp", body, { imports: TASKS })];
    assertEquals(outcomes.length, 6);
    for (const outcome of outcomes) assertMatch(outcome, /@corp\/rates@1.0.0.*put its registry in ~\/.npmrc/);
    head.write("corp/tasks.ts", tasks("npm:@corp/native@1.0.0"));
    for (const outcome of await run("corp", "await onEach(list);", { imports: TASKS })) {
      assertMatch(outcome, /@corp\/linux@1.0.0 on this worker is not the program's/);
    }
    for (const { stdout, stderr } of workers) assertNotMatch(stdout + stderr, /RAN public/);
  });

  await t.step("download a package again after an outage of the registry", async () => {
    await hosts.setMirror("down");
    // What is in Deno's cache needs no registry, also in a new process.
    assertEquals(await run("plain", "await onEach(list);", { imports: TASKS }), [TOP, TOP]);
    const ask = `await onEach(async (name) => (await import(name)).default, "npm:late@1.0.0");`;
    const program = start(
      "outage",
      `${ask} console.log("waiting"); await Deno.stdin.read(new Uint8Array(1)); ${ask}`,
    );
    await program.line(/waiting/, { stream: "stdout" });
    await hosts.setMirror("up");
    await program.write("\n");
    const [first, second, ...later] = await finish(program);
    for (const outcome of [first, second]) assertStringIncludes(outcome, "could not download");
    assertEquals(later, [["late 1.0.0"], ["late 1.0.0"]]);
  });

  const fill = (host: Host, folder: string, files: number, time: number, text = "x,1\ny,2\n") => {
    for (let i = 0; i < files; i++) {
      host.write(`${folder}/${i}.csv`, `key,n\n${text}`);
      Deno.utimeSync(host.outside(`${folder}/${i}.csv`), time, time);
    }
  };
  const count = (path: string) => `await show(bag.readCsv(client, "${path}").count());`;

  await t.step("run a Bag with a shuffle and a cache on a shared folder", async () => {
    Deno.mkdirSync(`${disk}/shared/in`);
    for (let i = 0; i < 8; i++) Deno.writeTextFileSync(`${disk}/shared/in/${i}.csv`, "key,n\nx,1\ny,2\n");
    const job = (cache: string) => `
      const totals = bag.readCsv(client.with({ cache: "${cache}", pure: true }), "../shared/in", { columns: { key: "string", n: "number" } })
        .map((row) => (console.log("COMPUTED"), row)).reduceBy((row) => row.key, (sum, row) => sum + row.n, 0, (a, b) => a + b);
      await totals.writeNdjson("../shared/out");
      await show(bag.readNdjson(client, "../shared/out").toArray().then((rows) => rows.sort()));`;
    const [wanted, computed] = [
      [[["x", 8], ["y", 16]]],
      () => workers.map((one) => one.stdout + one.stderr).join().split("COMPUTED").length - 1,
    ];
    for (const _ of [1, 2]) {
      const program = start("bag", job("../shared/cache"));
      assertEquals(await finish(program), wanted);
      assertNotMatch(program.stderr, /WARNING/);
    }
    assertEquals(computed(), 16);
    for (const _ of [1, 2]) {
      const program = start("bag", job(`${disk}/private-cache`));
      assertEquals(await finish(program), wanted);
      assertMatch(program.stderr, /WARNING.*don't share the cache.*worker "[ab]".*worker "[ab]"/);
    }
  });

  await t.step("read copies only if they are complete and equal", async () => {
    for (const folder of ["short", "equal", "other"]) fill(a, folder, 4, 1e9);
    fill(b, "short", 1, 1e9);
    fill(b, "equal", 4, 2e9);
    fill(b, "other", 4, 2e9, "x,3\ny,4\n");
    const onA = `await show(bag.readCsv(client.with({ workers: ["a"] }), "${disk}/short").count());`;
    const body = ["short", "equal", "other"].map((name) => count(`${disk}/${name}`)).join("") +
      count("../equal") + onA;
    const [short, equal, other, relative, restricted] = await run("copies", body);
    assertMatch(short, /^NOT_SHARED: .*1.csv exists for worker "a", but not for worker "b". Use a folder/);
    assertMatch(other, /^NOT_SHARED: .*0.csv has other contents for worker "[ab]" than for worker "[ab]"/);
    assertMatch(relative, /^NOT_SHARED: .*but not for this program/);
    assertEquals([equal, restricted], [8, 8]);

    Deno.symlinkSync("loop", b.outside("equal/loop"));
    const byPort =
      `const workers = Object.keys(await client.nthreads()).map((address) => address.slice("tls://".length));
      await show(bag.readCsv(client.with({ workers }), "${disk}/short").count());`;
    const [unlisted, withoutScheme] = await run("copies", count(`${disk}/equal`) + byPort);
    assertMatch(unlisted, /^NOT_SHARED: .*can't be listed for worker "b" \(ELOOP\)/);
    assertEquals(withoutScheme, short);
  });

  await t.step("write only to a folder that all share", async () => {
    const write = (path: string, on = "client") =>
      `await show(bag.from(${on}, [1, 2, 3]).writeNdjson("${path}").then(({ rows }) => rows));`;
    const onA = 'client.with({ workers: ["a"] })';
    const [scattered, relative, restricted] = await run(
      "output",
      write(`${disk}/out`) + write("out", onA) + write(`${disk}/out-a`, onA),
    );
    assertMatch(scattered, /^NOT_SHARED: Cannot write .* for worker "[ab]", but not for worker "[ab]"/);
    assertMatch(relative, /^NOT_SHARED: .*but not for this program/);
    assertEquals(restricted, 3);
  });

  await t.step("check a worker that joins during the job", async () => {
    fill(a, "grown", 1, 1e9);
    fill(b, "grown", 4, 1e9);
    const job = (end: string) =>
      `show(bag.readCsv(client.with({ workers: ["a", "c"] }), "${disk}/grown").map(wait).${end})`;
    const program = start(
      "late",
      `const wait = async (row) => {
        console.log("WAITING");
        while (!await Deno.stat("${disk}/shared/go").catch(() => false)) await new Promise((done) => setTimeout(done, 10));
        return row;
      };
      client.waitForWorkers(3).then(() => console.error("RUNNING"));
      await ${job("count()")};`,
    );
    await workers[0]?.line(/WAITING/);
    await startWorker(b, "--name c");
    await program.line(/RUNNING/); // until then, the worker gets no task, and is not checked
    Deno.writeTextFileSync(`${disk}/shared/go`, "");
    const [outcome] = await finish(program);
    assert(/^NOT_SHARED: .*exists for worker "c", but not for worker "a"/.test(outcome), outcome);
  });
});
