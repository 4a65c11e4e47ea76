import { assert, assertEquals } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import { currentConfig, recipeOf } from "../../runtime/config/load.ts";
import { launchOf, WaitingProcess } from "./launch.ts";
import { ExitCode } from "./state/supervisor.ts";
import type { WorkerStartMessage } from "./ipc_messages.ts";

Deno.test("No process is spawned early for a nanny with plugins or preloads, which may change its user", async () => {
  const config = currentConfig();
  const preload = ["data:text/javascript,"];
  assertEquals(await WaitingProcess.start(undefined, { plugins: [{}] }, config), undefined);
  assertEquals(await WaitingProcess.start(undefined, { preloadNanny: preload }, config), undefined);
  assertEquals(
    await WaitingProcess.start(undefined, {}, config.with({ "distributed.nanny.preload": preload })),
    undefined,
  );
});

Deno.test("A pre-spawned process that has exited is not waiting, so the nanny spawns another", async () => {
  const launch = await launchOf(
    { nthreads: 1, denoFlags: ["--preload=data:text/javascript,Deno.exit(1)"] },
    currentConfig(),
  );
  await using process = new WaitingProcess(launch, undefined, undefined);
  assert(process.isWaiting);
  await process.ended;
  assertEquals(process.isWaiting, false);
});

const path = "/proc/self/mem"; // a read of it is an I/O error
const UNREADABLE = {
  settings: [{ config: { load: { path }, directory: "/" } }, `configuration "${path}"`],
  certificates: [
    { config: recipeOf(new Config(), {}), options: { security: { tlsCaFile: path } } },
    `"tlsCaFile" file "${path}"`,
  ],
} as const;

for (const [what, [fields, file]] of Object.entries(UNREADABLE)) {
  Deno.test({
    name: `A process in the place of another asks for a further try if the system fails to read its ${what}`,
    ignore: Deno.build.os !== "linux",
    async fn() {
      const launch = await launchOf({ nthreads: 1, denoFlags: ["--allow-all"] }, currentConfig());
      const task = { ...fields, isReplacement: true } as WorkerStartMessage;
      const lines: string[] = [];
      const listener = { onMessage() {}, onLine: ({ text }: { text: string }) => void lines.push(text) };
      await using child = new WaitingProcess(launch, undefined, undefined).begin(task, listener);
      assertEquals((await child.ended).code, ExitCode.crashed);
      assert(lines.some((line) => line.includes(`ERROR - Cannot read ${file}`)), lines.join());
    },
  });
}
