/** Jobs that are killed halfway, and then run again. */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { Scheduler, Worker } from "../../mod.ts";
import { CacheFolder } from "../../runtime/cache/cache_folder.ts";
import { runToEnd, type StartOptions, TestProcess } from "../support/processes.ts";
import { HAS_S3_SERVER, S3_CREDENTIALS, startS3Server } from "../support/servers/s3_server.ts";

const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));

function program(cwd: string, flags: readonly string[], file: string, ...args: string[]): StartOptions {
  const deno = ["run", "--no-prompt", "--no-check", "--config", pathOf("../../deno.json"), "-RN", ...flags];
  return { command: [Deno.execPath(), ...deno, pathOf(file), ...args], cwd };
}

async function inFolder(test: (folder: string) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir();
  try {
    await test(folder);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

for (const kind of ["map", "graph", "bag"]) {
  Deno.test(`A cached job that is killed halfway runs no finished task again: ${kind}`, () =>
    inFolder(async (folder) => {
      const job = program(folder, ["-W"], "resumed_job.ts", kind);
      await Deno.writeTextFile(`${folder}/hang`, "");
      {
        await using first = new TestProcess(job);
        await first.line(/(?:ran \d[^]*){4}/, { stream: "stdout" });
        while ((await new CacheFolder(`${folder}/cache`).list()).length < 4);
        Deno.kill(first.pid, "SIGKILL");
      }
      await Deno.remove(`${folder}/hang`);
      const { stdout, stderr } = await runToEnd(job);
      assertEquals(
        stdout.trim().split("\n").sort(),
        ["ran 4", "ran 5", "ran 6", "ran 7", "total 140"],
        stderr,
      );
    }));
}

Deno.test("A cached job that is run again right after Ctrl-C has its own rate", () =>
  inFolder(async (folder) => {
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
    await using _worker = await Worker.start(scheduler.address, { nthreads: 1 });
    const job = (rate: string) => program(folder, [], "limited_job.ts", scheduler.address, rate);
    await using first = new TestProcess(job("1/h"));
    await first.line(/submitted/, { stream: "stdout" });
    first.kill("SIGINT");
    await first.ended;
    const { stdout, stderr } = await runToEnd(job("1000/s"));
    assertEquals([stdout, stderr], ["submitted\n12 12 12\n", ""]);
  }));

Deno.test(
  "A cache on S3 is filled, used and cleared",
  { ignore: !HAS_S3_SERVER },
  () =>
    inFolder(async (folder) => {
      await Deno.mkdir(`${folder}/bucket`);
      await using server = await startS3Server(folder);
      const env = { ...S3_CREDENTIALS, AWS_ENDPOINT_URL: server.endpoint };
      const run = async (file: string, ...args: string[]) => {
        const options = program(folder, ["--allow-env=AWS_*"], file, ...args, "s3://bucket/cache");
        const { code, stdout, stderr } = await runToEnd({ ...options, env });
        assertEquals(code, 0, stderr);
        return stdout;
      };
      assertEquals((await run("resumed_job.ts", "graph")).match(/ran/g)?.length, 8);
      assertEquals(await run("../../dask.ts", "cache", "clear", "--name", "square"), "Deleted 8 entries\n");
      assertEquals(await run("resumed_job.ts", "graph"), "total 140\n");
    }),
);

Deno.test("A cached task that may not write names the flag, and does not run", () =>
  inFolder(async (folder) => {
    const { code, stdout, stderr } = await runToEnd(program(folder, [], "resumed_job.ts", "map"));
    assertEquals([code, stdout], [1, ""]);
    assert(/Cannot write the cache .* add --allow-write to your deno command/.test(stderr), stderr);
  }));

Deno.test("dask cache lists and clears a folder", () =>
  inFolder(async (folder) => {
    const dask = async (...args: string[]) =>
      (await runToEnd(program(folder, ["-W"], "../../dask.ts", "cache", ...args, "."))).stdout;
    for (const { name } of Deno.readDirSync(pathOf("testdata"))) {
      await Deno.copyFile(pathOf(`testdata/${name}`), `${folder}/${name}`);
    }
    assertEquals(await dask("clear", "--name", "plain"), "Deleted 1 entry\n");
    const listed = await dask("list");
    for (const text of ["columns-0123456789abcdef", "6 entries, "]) assertStringIncludes(listed, text);
  }));
