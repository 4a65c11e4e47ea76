/** Runs the programs in `examples/` with the flags that their comments give, on small inputs. */

import { assert, assertAlmostEquals, assertEquals, assertStringIncludes } from "@std/assert";
import { root } from "../../tools/common/package.ts";
import { programCommand, runToEnd } from "../support/processes.ts";

/** Runs an example, and returns the lines of its stdout, and its stderr. */
async function runExample(name: string, ...args: string[]): Promise<{ lines: string[]; stderr: string }> {
  const path = `examples/${name}/main.ts`;
  const source = await Deno.readTextFile(new URL(path, root));
  const [, flags] = new RegExp(`^// +deno run (.+) ${path}`, "m").exec(source) ?? [];
  assert(flags !== undefined, `${path} does not say how to run it`);
  const command = [Deno.execPath(), "run", ...flags.split(" "), path, ...args] as const;
  const { code, stdout, stderr } = await runToEnd({ command, cwd: root });
  assertEquals(code, 0, stdout + stderr);
  return { lines: stdout.trimEnd().split("\n"), stderr };
}

/** Runs `code` with `sharp` in scope, and returns its stdout. Only the child process loads the package. */
async function withSharp(folder: string, code: string): Promise<string> {
  const example = await Deno.readTextFile(new URL("examples/thumbnails/thumbnail.ts", root));
  const program = `${/^import sharp .*$/m.exec(example)?.[0]}\n${code}`;
  const ran = await runToEnd({ command: programCommand(program, "-A", "--no-lock"), cwd: folder });
  assertEquals(ran.code, 0, ran.stderr);
  return ran.stdout;
}

function temporaryFolder(): AsyncDisposable & { readonly path: string } {
  const path = Deno.makeTempDirSync({ prefix: "dask-examples-" });
  return { path, [Symbol.asyncDispose]: () => Deno.remove(path, { recursive: true }) };
}

// Their packages bring a newer `@types/node` than Deno's own, which this package's source must also satisfy.
Deno.test("The programs that deno.json excludes have correct types", async () => {
  await using folder = temporaryFolder();
  const paths = ["examples/embeddings/main.ts", "examples/thumbnails/main.ts", "bench/jobs/ours.ts"];
  const all = `${folder.path}/all.ts`;
  await Deno.writeTextFile(all, paths.map((path) => `import "${new URL(path, root)}";\n`).join(""));
  const command = [Deno.execPath(), "check", "--no-lock", "--config", "deno.json", all] as const;
  const { code, stderr } = await runToEnd({ command, cwd: root });
  assertEquals(code, 0, stderr);
});

Deno.test("The embeddings example finds lines by meaning, and loads the model once per thread", async () => {
  await using folder = temporaryFolder();
  const threads = navigator.hardwareConcurrency;
  // More batches than threads. The lines to find share no word with the query, and are in different batches.
  const lines = Array.from({ length: 32 * threads }, (_, i) => `Invoice ${i} is due next month.`);
  const pets = ["My puppy chews on shoes.", "Terriers bark at strangers.", "Labradors love fetching sticks."];
  for (const [i, line] of pets.entries()) lines.splice(17 * i + 3, 0, line, "");
  await Deno.writeTextFile(`${folder.path}/lines.txt`, lines.join("\r\n"));

  const ran = await runExample("embeddings", `${folder.path}/lines.txt`, "dog behaviour");
  assertEquals(ran.lines.map((line) => line.replace(/^0\.\d\d /, "")).sort(), pets.toSorted());
  const loads = ran.stderr.match(/Loading the model/g)?.length ?? 0;
  assert(loads >= 1 && loads <= threads, ran.stderr);
});

Deno.test("The thumbnails example shrinks and rotates images, and reports a damaged one", async () => {
  await using folder = temporaryFolder();
  await withSharp(
    folder.path,
    `const image = (width, height, background) => sharp({ create: { width, height, background, channels: 3 } });
    await image(1024, 512, "red").toFile("wide.png");
    await image(1024, 512, "lime").withMetadata({ orientation: 6 }).toFile("on its side.JPG");
    await image(40, 30, "blue").toFile("small.webp");`,
  );
  await Deno.writeTextFile(`${folder.path}/damaged.jpg`, "not an image");
  await Deno.writeTextFile(`${folder.path}/notes.txt`, "not an image either");

  const { lines } = await runExample("thumbnails", folder.path, `${folder.path}/out`);
  assertEquals(lines.length, 2);
  assertStringIncludes(lines[0] ?? "", "damaged.jpg: Input file contains unsupported image format");
  assertStringIncludes(lines[1] ?? "", "Wrote 3 of 4 thumbnails");
  const described = await withSharp(
    `${folder.path}/out`,
    `for (const { name } of Deno.readDirSync(".")) {
      const { format, width, height } = await sharp(name).metadata();
      const { channels } = await sharp(name).stats();
      console.log(name, format, width, height, channels.map(({ mean }) => Math.round(mean / 255)).join(""));
    }`,
  );
  assertEquals(described.trimEnd().split("\n").sort(), [
    "on its side.JPG.webp webp 128 256 010",
    "small.webp.webp webp 40 30 001",
    "wide.png.webp webp 256 128 100",
  ]);
});

/** Returns the standard normal distribution function at `x`, from its power series. */
function normalDistribution(x: number): number {
  let sum = 0;
  for (let n = 1, term = x; n < 200; n += 2, term *= x * x / n) sum += term;
  return 0.5 + sum * Math.exp(-x * x / 2) / Math.sqrt(2 * Math.PI);
}

/** Returns the exact price of the example's option. */
function blackScholes(strike: number, volatility: number): number {
  const [spot, interest] = [100, 0.05];
  const d = (Math.log(spot / strike) + interest + volatility ** 2 / 2) / volatility;
  return spot * normalDistribution(d) - strike * Math.exp(-interest) * normalDistribution(d - volatility);
}

Deno.test("The sweep example agrees with the Black-Scholes formula", async () => {
  const { lines } = await runExample("sweep", "200000");
  assertEquals(new Set(lines.map((line) => line.split(":")[0])).size, 12);
  for (const line of lines) {
    const [strike = NaN, volatility = NaN, mean = NaN, error = NaN] = line.match(/[\d.]+/g)?.map(Number) ??
      [];
    assert(error > 0 && error < 0.1, line);
    assertAlmostEquals(mean, blackScholes(strike, volatility), 4 * error, line);
  }
});

Deno.test("The crawl example visits each page once, retries temporary errors and keeps its rate", async () => {
  const pages = Array.from({ length: 60 }, (_, i) => `/page${i}`);
  const paths = [...pages, "/flaky", "/broken", "/missing"];
  const requests: { path: string; at: number }[] = [];
  const countOf = (wanted: string) => requests.filter(({ path }) => path === wanted).length;
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, (request) => {
    const path = new URL(request.url).pathname;
    requests.push({ path, at: performance.now() });
    if (path === "/missing") return new Response("", { status: 404 });
    if (path === "/broken") return new Response("", { status: 500 });
    if (path === "/flaky" && countOf(path) <= 2) return new Response("", { status: 429 });
    const links = path === "/" ? paths : ["/", "page0#top", "data:,another-origin"];
    return new Response(`<title>Title of ${path}</title>${links.map((to) => `<a href="${to}">link</a>`)}`);
  });
  const origin = `http://127.0.0.1:${server.addr.port}`;

  const { lines } = await runExample("crawl", origin);
  assertEquals(
    lines.sort(),
    [
      ...["/", ...pages, "/flaky"].map((path) => `${origin}${path} Title of ${path}`),
      `${origin}/missing HTTP 404`,
      `failed: ${origin}/broken HTTP 500`,
    ].sort(),
  );
  assertEquals(["/", ...paths].map(countOf), [1, ...pages.map(() => 1), 3, 4, 1]);
  // All other tasks start after the first request has arrived, so load can only lengthen this time.
  const seconds = ((requests.at(-1)?.at ?? NaN) - (requests[0]?.at ?? NaN)) / 1000;
  assert(seconds >= (requests.length - 2) / 20, `${requests.length} requests in ${seconds} s`);
});
