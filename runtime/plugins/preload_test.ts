import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { relative } from "node:path";
import { Config } from "../config/config.ts";
import { ConfigError } from "../config/errors.ts";
import type { Logger } from "../config/logging.ts";
import { DistributedError } from "../../internal/errors.ts";
import { type PreloadOptions, preloadPlugins } from "./preload.ts";

const log: string[] = [];
const write = (text: string) => void log.push(text);
const logger: Logger = { debug: write, info: write, warning: write, error: write };

function load(options: PreloadOptions, settings: Readonly<Record<string, unknown>> = {}) {
  return preloadPlugins<string[]>(options, new Config().with(settings), "distributed.worker", logger);
}

/** A module at a `data:` URL. */
function moduleOf(text: string): string {
  return `data:text/javascript,${encodeURIComponent(text)}`;
}

const BOTH = moduleOf(`
  export const daskSetup = (seen, argv) => void seen.push("up", ...argv);
  export const daskTeardown = (seen, argv) => void seen.push("down", ...argv);`);

Deno.test("preloadPlugins makes a plugin of each module, whose functions get the arguments", async () => {
  const seen: string[] = [];
  const [both, none, ...rest] = await load({
    preload: [BOTH, moduleOf("export {};")],
    preloadArgv: ["a", "b"],
  });
  assertEquals(rest, []);
  await both?.setup?.(seen);
  await both?.teardown?.(seen);
  assertEquals(seen, ["up", "a", "b", "down", "a", "b"]);
  assertEquals([none?.setup, none?.teardown], [undefined, undefined]);
  assertEquals(none?.name, `preload ${moduleOf("export {};")}`);
  assertEquals(both?.name?.length, "preload ".length + 201); // shortened
  assertEquals(log.splice(0), [`Loaded ${both?.name}`, `Loaded ${none?.name}`]);
});

Deno.test("preloadPlugins takes paths, also relative ones, and says what it can't load", async () => {
  const file = await Deno.makeTempFile({ prefix: "http-preload", suffix: ".ts" });
  try {
    await Deno.writeTextFile(
      file,
      "export const daskSetup = (seen: string[]): void => void seen.push('file');",
    );
    const seen: string[] = [];
    for (const plugin of await load({ preload: [file, relative(Deno.cwd(), file)] })) {
      await plugin.setup?.(seen);
    }
    assertEquals(seen, ["file", "file"]);
  } finally {
    await Deno.remove(file);
  }
  const error = await assertRejects(() => load({ preload: ["/nowhere/a.ts"] }), DistributedError);
  assertEquals(error.code, "PRELOAD");
  assertStringIncludes(error.message, `Cannot preload "/nowhere/a.ts": `);
});

Deno.test("preloadPlugins falls back to settings: a string, or a list of strings", async () => {
  const settings = { "distributed.worker.preload": BOTH, "distributed.worker.preload-argv": ["x"] };
  const seen: string[] = [];
  for (const plugin of await load({}, settings)) await plugin.setup?.(seen);
  for (const plugin of await load({ preloadArgv: [] }, settings)) await plugin.setup?.(seen);
  assertEquals(seen, ["up", "x", "up"]);
  assertEquals(await load({ preload: [] }, settings), []);
  assertEquals(await load({}), []);
  const wrong = () => load({}, { "distributed.worker.preload": [BOTH, 5] });
  await assertRejects(
    wrong,
    ConfigError,
    `"distributed.worker.preload" must be a string or a list of strings`,
  );
});

Deno.test("preloadPlugins warns about dask_setup and dask_teardown, and gives the right names", async () => {
  for (const name of ["dask_setup", "dask_teardown"]) {
    log.length = 0;
    await load({ preload: [moduleOf(`export const ${name} = 1;`)] });
    assertStringIncludes(log[0] ?? "", "name them daskSetup and daskTeardown");
  }
});

Deno.test("preloadPlugins refuses arguments that no module gets", async () => {
  await assertRejects(() => load({ preloadArgv: ["verbose"] }), TypeError, "add preload");
});

Deno.test("preloadPlugins says that Python preloads are not supported, in each of Dask's forms", async () => {
  const messageFor = async (module: string) =>
    (await assertRejects(() => load({ preload: [module] }), DistributedError)).message;
  for (const module of ["setup.py", "dask_cuda.initialize", "import os\ndef dask_setup(worker): pass"]) {
    assertStringIncludes(await messageFor(module), "Python preloads are not supported");
  }
  assertEquals((await messageFor("missing.ts")).includes("Python"), false);
});
