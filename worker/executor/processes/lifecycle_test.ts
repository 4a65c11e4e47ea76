import { assert, assertEquals, assertMatch } from "@std/assert";
import { PACKAGE } from "../../../runtime/modules/package_files.ts";
import { permissionsFrom } from "../../../protocol/messages/types/permissions.ts";
import { Harness } from "../../../tests/support/worker/executor_harness.ts";
import { isAlive, runToEnd, TestProcess, untilEnded } from "../../../tests/support/processes.ts";

/**
 * A program that runs a task in a process. With the argument "spin", another one does not return, and the id
 * of its process is printed. With "import", it prints why a task without permissions can't import this
 * program's own modules.
 */
function program(root: string): string {
  return `
    import { ProcessExecutor } from "${root}/worker/executor/processes/process_executor.ts";
    import { encodeMsgpack } from "${root}/protocol/msgpack/msgpack.ts";
    import { deserializeValue, serializeArguments } from "${root}/protocol/values/serialize.ts";
    const { promise, resolve } = Promise.withResolvers();
    const [mode] = Deno.args;
    const options = { nthreads: 1, onOutcomes: resolve, ...mode !== undefined && { permissions: {} } };
    await using executor = await ProcessExecutor.start(options);
    const run = (source) => {
      executor.addFunction(source, encodeMsgpack({ kind: "source", name: "f", source }));
      const args = serializeArguments([41]);
      const task = { key: source, runId: 1, functionHash: source, args, references: [], dependencies: [] };
      executor.execute([task]);
    };
    run(mode === "import" ? "() => import('${root}/mod.ts').catch(({ name }) => name)" : "(x) => x + 1");
    const [outcome] = await promise;
    console.log(deserializeValue(outcome.result));
    if (mode === "spin") {
      run("() => { console.log('spins'); for (;;); }");
      console.log("pid " + executor.pids[0]);
      await new Promise(() => setInterval(() => {}, 1000));
    }`;
}

const url = (text: string): string => `data:text/javascript,${encodeURIComponent(text)}`;
const root = PACKAGE.href.slice(0, -1);

Deno.test("ProcessExecutor's processes end with a worker that is killed, also in a call that does not return", async () => {
  await using worker = new TestProcess({
    command: [Deno.execPath(), "run", "-A", "--no-lock", url(program(root)), "spin"],
  });
  const [, pid] = await worker.line(/pid (\d+)/, { stream: "stdout" });
  await worker.line(/spins/);
  assert(isAlive(Number(pid)));
  worker.kill("SIGKILL");
  await untilEnded(Number(pid));
});

Deno.test("ProcessExecutor runs from a remote URL, with the permissions that it names", async () => {
  await using server = Deno.serve({ port: 0, hostname: "127.0.0.1", onListen: () => {} }, async (request) => {
    const source = await Deno.readTextFile(new URL(`.${new URL(request.url).pathname}`, `${root}/`));
    const type = request.url.endsWith(".json") ? "application/json" : "application/typescript";
    return new Response(source, { headers: { "content-type": type } });
  });
  const host = `127.0.0.1:${server.addr.port}`;
  const cache = await Deno.makeTempDir();
  const run = (flag: string, ...args: string[]) =>
    runToEnd({
      command: [
        ...[Deno.execPath(), "run", "--quiet", "--no-prompt", "--no-config", "--no-lock"] as const,
        ...[`--allow-import=${host}`, "--allow-net", "--allow-read", flag],
        url(program(`http://${host}`)),
        ...args,
      ],
      env: { DENO_DIR: cache },
    });
  const refused = await run("--allow-run=sh");
  assertMatch(refused.stderr, /Cannot run tasks in processes: .*add --allow-run=deno/);
  for (const [args, expected] of [[[], "42\n"], [["import"], "TypeError\n"]] as const) {
    const { code, stdout, stderr } = await run(`--allow-run=${Deno.execPath()}`, ...args);
    assertEquals([code, stdout], [0, expected], stderr);
  }
  await Deno.remove(cache, { recursive: true });
});

Deno.test("ProcessExecutor's processes leave Ctrl-C to their worker, which may have them finish", async () => {
  await using harness = await Harness.startProcesses({ permissions: permissionsFrom("none") });
  const own = () => Deno.pid;
  const pid = await harness.run(own);
  Deno.kill(Number(pid), "SIGINT");
  assertEquals(await harness.run(own), pid);
});
