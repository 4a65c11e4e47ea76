import { assert, assertEquals } from "@std/assert";
import { currentConfig } from "../config/load.ts";
import { launchOf, WaitingProcess } from "./launch.ts";

Deno.test("No process is started ahead for a nanny with plugins or preloads, which may change its user", async () => {
  const config = currentConfig();
  const preload = ["data:text/javascript,"];
  assertEquals(await WaitingProcess.start(undefined, { plugins: [{}] }, config), undefined);
  assertEquals(await WaitingProcess.start(undefined, { preloadNanny: preload }, config), undefined);
  assertEquals(
    await WaitingProcess.start(undefined, {}, config.with({ "distributed.nanny.preload": preload })),
    undefined,
  );
});

Deno.test("A process that has ended waits no more, so that its nanny starts another one", async () => {
  const launch = await launchOf(
    { nthreads: 1, denoFlags: ["--preload=data:text/javascript,Deno.exit(1)"] },
    currentConfig(),
  );
  await using process = new WaitingProcess(launch, undefined, undefined);
  assert(process.isWaiting);
  await process.ended;
  assertEquals(process.isWaiting, false);
});
