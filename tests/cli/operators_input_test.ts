/** One cluster of processes, started with what operators really give: pipes, odd names, plugins. */

import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { Client, workerClient, workerPlugin } from "../../mod.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { rolePermissions, TestProcess } from "../support/processes.ts";

/** Fails in every way that nobody awaits. A preload's name in the log is its path, so each gets a file. */
const PRELOADS = {
  "rejects.js": `export const daskSetup = () => void setTimeout(() => Promise.reject(new Error("down")));`,
  "throws.js": `export const daskSetup = () => void setTimeout(() => { throw new Error("down"); });`,
  "imports.js": `setTimeout(async () => { throw new Error("down"); });`,
};

const SETTINGS = "distributed.scheduler.locks.lease-timeout: 1s";

Deno.test({
  name: "Roles that are started with pipes, odd names and failing plugins",
  ignore: Deno.build.os === "windows",
  fn: async (t) => {
    await using certificates = await Certificates.make();
    const { folder } = certificates;
    for (const [name, text] of Object.entries(PRELOADS)) await Deno.writeTextFile(`${folder}/${name}`, text);
    const preloads = (flag: string) => Object.keys(PRELOADS).flatMap((name) => [flag, name]);
    /** Starts a role whose key and settings come from pipes that its child processes don't inherit. */
    const start = (role: string, settings: string, ...args: string[]) =>
      new TestProcess({
        command: [
          "bash",
          "-c",
          `exec "$@" --tls-key <(cat ${role}.key) --config <(echo "$0")`,
          settings,
          ...[Deno.execPath(), "run", ...rolePermissions, "--allow-run"],
          import.meta.resolve(`../../${role}.ts`),
          ...["--host", "127.0.0.1", "--tls-ca-file", "ca.pem", "--tls-cert", `${role}.pem`],
          ...preloads("--preload"),
          ...args,
        ],
        cwd: folder,
        name: role,
      });
    await using scheduler = start("scheduler", "{}", "--port", "0");
    const [, address = ""] = await scheduler.line(/Scheduler at:\s+(tls:\S+)/);
    const name = "a\x1b[31m\nFORGED";
    await using nanny = start(
      "worker",
      SETTINGS,
      ...[address, "--nanny", "--nthreads", "1", "--name", name, ...preloads("--preload-nanny")],
    );

    await t.step("read keys and settings from pipes once, also under a nanny and on a reload", async () => {
      await nanny.line(/Registered to:/);
      // Repeat the signal, because a role ignores it until its start-up has finished.
      const timer = setInterval(() => [scheduler, nanny].forEach((role) => role.kill("SIGHUP")), 200);
      using _timer = { [Symbol.dispose]: () => clearInterval(timer) };
      await scheduler.line(/Certificates of the scheduler were read again/);
      await nanny.line(/^\[.*Certificates of the worker were read again/m);
    });

    await using client = await Client.connect(address, { security: certificates.security });
    await t.step("log the background errors of plugins by name, and keep their data", async () => {
      const data = await client.scatter(7);
      await client.registerPlugin(workerPlugin("reporter", () => {
        setInterval(() => Promise.reject(new Error("down")), 1);
        return {};
      }));
      await nanny.line(/Worker plugin reporter failed in the background: Error: down/);
      for (const file of ["rejects.js", "throws.js"]) {
        await scheduler.line(new RegExp(`Scheduler plugin preload ${file} failed in the background`));
        await nanny.line(new RegExp(`Nanny plugin preload ${file} failed in the background`));
        await nanny.line(new RegExp(`Worker plugin preload ${file} failed in the background`));
      }
      await scheduler.line(/The preload imports.js failed in the background/);
      assertEquals(await client.submit((x: number) => x + 1, data).result(), 8);
      assertEquals(nanny.stderr.match(/reporter failed/g)?.length, 1);
    });

    await t.step("escape the worker's name in the nanny's output", () => {
      assertStringIncludes(nanny.stderr, String.raw`[a\u{1b}[31m\u{a}FORGED] `);
      assertEquals([nanny.stderr.includes("\x1b"), /^FORGED/m.test(nanny.stderr)], [false, false]);
    });

    await t.step("give a task's client the worker's settings", async () => {
      using _holder = client.submit(async () => {
        const inner = await workerClient();
        await inner.semaphore("db", 1).acquire();
        await inner.event("held").set();
        await inner.event("never").wait();
      });
      await client.event("held").wait();
      nanny.kill("SIGKILL");
      await using _lease = await client.semaphore("db", 1).acquire({ timeout: "25s" }); // the default is 30 s
    });
  },
});

Deno.test("An uncaught error that is not a plugin's still ends the process", async () => {
  const program = `import { pluginContext } from "${
    import.meta.resolve("../../runtime/plugins/background_errors.ts")
  }";
    pluginContext("A plugin", console)(() => setTimeout(() => { throw new Error("contained"); }));
    setTimeout(() => { throw new Error("a bug"); }, 1);`;
  await using process = new TestProcess({
    command: [Deno.execPath(), "run", `data:text/javascript,${encodeURIComponent(program)}`],
  });
  assertEquals((await process.ended).code, 1);
  assertMatch(process.stderr, /A plugin failed in the background: Error: contained.*Uncaught Error: a bug/s);
});
