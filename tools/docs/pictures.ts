/**
 * Takes the screenshots of `docs/operations/monitoring.md`: the dashboard in Chromium, while simulated
 * workers run an example workload.
 *
 * Run with `deno task docs pictures`; `--workers 100 --folder /tmp/pictures` shows a larger cluster.
 */

import type { Page } from "playwright-core";
import { wholeNumber } from "../../cli/flags/flags.ts";
import { currentConfig } from "../../runtime/config/load.ts";
import { setLogLevel } from "../../runtime/config/logging.ts";
import { Client, type Future, Scheduler } from "../../mod.ts";
import { TestBrowser } from "../../tests/support/browser.ts";
import { SimulatedWorkers } from "./simulated_workers.ts";
import { findChromium } from "../setup/chromium.ts";
import { root } from "../common/package.ts";
import { toolFlags } from "../common/flags.ts";
import { printLine } from "../common/run.ts";

/** Options of {@linkcode takePictures}. */
interface PictureOptions {
  /** Number of simulated workers. */
  readonly workers: number;
  /** Seconds for which the workload runs before the first screenshot. */
  readonly seconds: number;
  /** Output folder. */
  readonly folder: string;
}

/** Folder of the pictures in the manual. */
const MANUAL_PICTURES: string = new URL("docs/pictures", root).pathname;

/** Duration in seconds and result size in bytes of the workload's tasks, by function name. */
const COSTS: Readonly<Record<string, readonly [seconds: number, bytes: number]>> = {
  load: [0.9, 30e6],
  clean: [0.35, 2e6],
  join: [1.6, 60e6],
  train: [3.2, 2e6],
  score: [0.12, 1e5],
};

/** Colour scheme and viewport size of each variant of the page. */
const LOOKS = {
  light: { colorScheme: "light", viewport: { width: 1280, height: 800 } },
  dark: { colorScheme: "dark", viewport: { width: 1280, height: 800 } },
  phone: { colorScheme: "light", viewport: { width: 390, height: 844 } },
} as const;
type Look = keyof typeof LOOKS;

/** Submits the workload. Returns the Futures that keep its results in memory. */
function submit(client: Client, tasks: number): Future<unknown>[] {
  const load = (part: number) => part;
  const clean = (part: number) => part;
  const join = (a: number, b: number) => a + b;
  const train = (parts: number[]) => parts.length;
  const score = (model: number, part: number) => model * part;
  const parts = client.map(clean, client.map(load, Array.from({ length: tasks }, () => Math.random())));
  const joined = parts.slice(0, tasks / 4).map((one, i) => {
    return client.submit(join, one, parts[tasks / 4 + i] as typeof one);
  });
  const models = joined.filter((_, i) => i % 10 === 0).map((_, i) => {
    return client.submit(train, joined.slice(10 * i, 10 * i + 10) as unknown as number[]);
  });
  return models.flatMap((
    model,
  ) => [model, ...parts.slice(0, 30).map((part) => client.submit(score, model, part))]);
}

/** Source of a browser function that converts a PNG to WebP, which is a third of the size. */
const smaller = `async (png) => {
  const image = new Image();
  image.src = "data:image/png;base64," + png;
  await image.decode();
  const canvas = document.createElement("canvas");
  [canvas.width, canvas.height] = [image.width, image.height];
  canvas.getContext("2d").drawImage(image, 0, 0);
  return canvas.toDataURL("image/webp", 0.85).split(",")[1];
}`;

const sleep = (time: number) => new Promise((resolve) => setTimeout(resolve, time * 1000));

/** Takes all screenshots of the manual. */
async function takePictures({ workers, seconds, folder }: PictureOptions): Promise<void> {
  await Deno.mkdir(folder, { recursive: true });
  await using scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    protocol: "tcp",
    dashboardAddress: ":0",
    config: currentConfig().with({ "distributed.scheduler.verify-contact-address": false }),
  });
  let isLast = false;
  await using _workers = await SimulatedWorkers.start(scheduler.address, {
    count: workers,
    nthreads: 4,
    memoryLimit: 4 * 2 ** 30,
    security: {},
    taskOf: (key) => {
      const [time = 0, bytes = 0] = COSTS[key.split("-")[0] ?? ""] ?? [];
      // still runs in the screenshot
      if (isLast && key.startsWith("train")) return { seconds: 60, nbytes: bytes };
      const chance = Math.random();
      const fails = key.startsWith("score") && chance < 0.01;
      return { seconds: time * (0.5 + chance), nbytes: Math.round(bytes * chance), fails };
    },
  });
  await using clients = new AsyncDisposableStack();
  const startJob = async (name: string) =>
    clients.adopt(
      await Client.connect(scheduler.address, { name }),
      (client) => client.close({ cancel: true }),
    );
  await using browser = await TestBrowser.start();
  const pages = new Map<Look, Page>();
  for (const look of Object.keys(LOOKS) as Look[]) {
    // Open a view without charts, because redrawing charts all the time would take a whole core.
    pages.set(look, (await browser.open(`${scheduler.dashboardLink}#links`, undefined, LOOKS[look])).page);
  }

  // Takes a screenshot of the dashboard view `place`.
  const take = async (name: string, place = "overview", look: Look = "light") => {
    const page = pages.get(look);
    await page?.evaluate(`location.hash = ${JSON.stringify(place)}`);
    await page?.waitForTimeout(2000); // charts do not signal when they are drawn
    const png = await page?.screenshot();
    const webp = await page?.evaluate(`(${smaller})("${png?.toString("base64")}")`) as string;
    await Deno.writeFile(`${folder}/${name}.webp`, Uint8Array.fromBase64(webp));
    printLine(`${folder}/${name}.webp`);
  };

  const client = await startJob("nightly");
  const large = submit(client, 240 * workers);
  await sleep(seconds);
  await take("overview");
  await take("overview-dark", "overview", "dark");
  await take("phone", "overview", "phone");
  await take("workers", "workers");
  await take("job", "job/nightly");
  await client.cancel(large);
  await client.close({ cancel: true });
  await sleep(5); // lets the workers finish their running tasks
  isLast = true;
  const small = submit(await startJob("sample"), 40);
  await sleep(3);
  await take("graph", "graph");
  await take("task", `task/${small[0]?.key}`);
}

if (import.meta.main) {
  const { text } = toolFlags(Deno.args, {
    workers: { type: "string", value: "N", help: "Simulated workers [10]" },
    seconds: { type: "string", value: "N", help: "Seconds of work before the pictures [58]" },
    folder: { type: "string", value: "PATH", help: "Where they go [docs/pictures]" },
  });
  setLogLevel("distributed", "error");
  await findChromium();
  await takePictures({
    workers: wholeNumber("workers", text["workers"] ?? "10", 1, 1000),
    seconds: wholeNumber("seconds", text["seconds"] ?? "58", 1, 1000),
    folder: text["folder"] ?? MANUAL_PICTURES,
  });
}
