import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import type { Logger } from "../../runtime/config/logging.ts";
import { TimeoutError } from "../../internal/errors.ts";
import { files } from "../../internal/files.ts";
import type { Comm } from "./comm.ts";
import { AddressError, CommTimeoutError } from "./errors.ts";
import { listen } from "./listen.ts";
import { defaultScheme } from "./plaintext_policy.ts";
import { systemPlatform } from "./injected_dependencies.ts";
import { type SchedulerLocation, schedulerLocation, SchedulerSearch } from "./scheduler_search.ts";

/** A logger, and its warnings. */
class Warnings implements Logger {
  readonly lines: string[] = [];

  debug(): void {}
  info(): void {}
  error(): void {}
  warning(text: string): void {
    this.lines.push(text);
  }
}

function searchFor(
  place: SchedulerLocation,
  timeout: number | undefined,
  logger = new Warnings(),
): SchedulerSearch {
  return new SchedulerSearch(place, { timeout, commOptions: {}, platform: systemPlatform, logger });
}

/** A listener that accepts connections, as a scheduler does. */
async function answerer(): Promise<AsyncDisposable & { readonly address: string }> {
  const comms: Comm[] = [];
  const listener = await listen("tcp://127.0.0.1:0", { onComm: (comm) => comms.push(comm) });
  return {
    address: listener.contactAddress,
    [Symbol.asyncDispose]: async () => {
      for (const comm of comms) comm.abort();
      await listener.close();
    },
  };
}

/** An address at which nobody answers. */
const DEAD = "tcp://127.0.0.1:1";

async function schedulerFile(text: string | undefined): Promise<AsyncDisposable & { readonly path: string }> {
  const folder = await Deno.makeTempDir({ prefix: "search-test-" });
  const path = `${folder}/scheduler.json`;
  if (text !== undefined) await Deno.writeTextFile(path, text);
  return { path, [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }) };
}

Deno.test("SchedulerSearch leaves a stale scheduler file's address when the file has another", async () => {
  await using scheduler = await answerer();
  await using file = await schedulerFile(JSON.stringify({ address: DEAD }));
  using search = searchFor({ file: file.path }, 20_000);
  const reaching = search.reach();
  await Deno.writeTextFile(file.path, JSON.stringify({ address: scheduler.address }));
  await using comm = await reaching;
  assertEquals<string>(comm.peerAddress, scheduler.address);
});

Deno.test("SchedulerSearch abandons an unresponsive address when the scheduler file changes", async () => {
  using silent = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  await using scheduler = await answerer();
  await using file = await schedulerFile(JSON.stringify({ address: `tcp://127.0.0.1:${silent.addr.port}` }));
  using search = searchFor({ file: file.path }, 20_000);
  const reaching = search.reach();
  using _taken = await silent.accept(); // so the dial is under way
  await Deno.writeTextFile(file.path, JSON.stringify({ address: scheduler.address }));
  await using comm = await reaching;
  assertEquals<string>(comm.peerAddress, scheduler.address);
});

const UNWRITTEN: readonly (readonly [what: string, text: string | undefined, message: RegExp])[] = [
  ["is not there", undefined, /^There was no scheduler file ".*scheduler\.json" within 0\.05 s$/],
  ["is empty", "", /^There was nothing in scheduler file ".*" within 0\.05 s$/],
  [
    "is half written",
    '{"type": "Sched',
    /^There was no complete JSON in scheduler file ".*" within 0\.05 s: ./,
  ],
  [
    "is no JSON",
    "tls://10.0.0.5:8786",
    /^There was no complete JSON in scheduler file ".*" within 0\.05 s: ./,
  ],
];

for (const [what, text, message] of UNWRITTEN) {
  Deno.test(`SchedulerSearch says what is wrong with a scheduler file that ${what}`, async () => {
    await using file = await schedulerFile(text);
    using search = searchFor({ file: file.path }, 50);
    assertMatch((await assertRejects(() => search.reach(), TimeoutError)).message, message);
  });
}

const USELESS: readonly (readonly [text: string, message: RegExp])[] = [
  ["{}", /^Cannot use scheduler file ".*": there is no "address" in it$/],
  ["null", /there is no "address" in it$/],
  ['{"address": 5}', /there is no "address" in it$/],
  ['{"address": "10.0.0.5:8786"}', /^Cannot use scheduler file ".*": .*must begin with a protocol/],
  ['{"address": "udp://h:1"}', /unknown address scheme "udp"/],
];

for (const [text, message] of USELESS) {
  Deno.test(`SchedulerSearch refuses a scheduler file with ${text} at once`, async () => {
    await using file = await schedulerFile(text);
    using search = searchFor({ file: file.path }, undefined);
    assertMatch((await assertRejects(() => search.reach(), AddressError)).message, message);
  });
}

Deno.test("SchedulerSearch names a scheduler file that it can't read", async () => {
  await using file = await schedulerFile(undefined);
  const folder = file.path.replace("/scheduler.json", "");
  using search = searchFor({ file: folder }, undefined);
  await assertRejects(() => search.reach(), AddressError, `Cannot read scheduler file "${folder}"`);
});

Deno.test("SchedulerSearch reads a scheduler file again after a temporary I/O error", async () => {
  await using file = await schedulerFile(JSON.stringify({ address: DEAD }));
  using search = searchFor({ file: file.path }, undefined);
  const { readText } = files;
  files.readText = () => {
    files.readText = readText;
    return Promise.reject(new Error("Stale file handle (os error 116)"));
  };
  assertEquals<string>(await search.locate(), DEAD);
});

Deno.test("SchedulerSearch gives up with the address and the last cause", async () => {
  using search = searchFor({ address: DEAD as never, isPlainByDefault: false }, 100);
  const error = await assertRejects(() => search.reach(), CommTimeoutError);
  assertEquals<string>(error.address, DEAD);
  assertMatch(error.message, /^No scheduler answered at "tcp:\/\/127\.0\.0\.1:1" within 0\.1 s: .*refused/);
  assert(error.cause instanceof Error);
});

Deno.test("SchedulerSearch rejects with the reason of the caller's signal", async () => {
  const reason = new Error("enough");
  const signal = AbortSignal.abort(reason);
  const parts = { commOptions: {}, platform: systemPlatform, logger: new Warnings(), signal };
  using search = new SchedulerSearch({ address: DEAD as never, isPlainByDefault: false }, parts);
  assertEquals(await search.reach().catch((error: unknown) => error), reason);
});

Deno.test("SchedulerSearch logs after 3 s, then rarely", () => {
  const logger = new Warnings();
  const timers: { readonly at: number; readonly callback: () => void }[] = [];
  const clock = {
    ...systemPlatform.clock,
    now: () => 0,
    timer: (milliseconds: number, callback: () => void) => {
      timers.push({ at: milliseconds, callback });
      return () => {};
    },
  };
  const platform = { ...systemPlatform, clock };
  using _search = new SchedulerSearch({ file: "scheduler.json" }, { commOptions: {}, platform, logger });
  for (let i = 0; i < 5; i++) timers[i]?.callback();
  assertEquals(timers.map(({ at }) => at / 1000), [3, 30, 300, 3000, 6600, 10_200]);
  assertEquals(logger.lines[0], "There was no scheduler within 3 s. Still trying");
});

Deno.test("SchedulerSearch does not log that it is still trying when its timeout expires", () => {
  const times: number[] = [];
  const clock = {
    ...systemPlatform.clock,
    now: () => 0,
    timer: (milliseconds: number, callback: () => void) => {
      times.push(milliseconds);
      if (milliseconds === 3000) callback();
      return () => {};
    },
  };
  const options = {
    commOptions: {},
    platform: { ...systemPlatform, clock },
    logger: new Warnings(),
    timeout: "30s",
  };
  using _search = new SchedulerSearch({ file: "scheduler.json" }, options);
  assertEquals(times, [30_000, 3000]); // the time-out, and one report
});

Deno.test("schedulerLocation: an address, a file, or the setting; not two of them", () => {
  const config = new Config();
  const scheme = defaultScheme(true, config);
  const of = (requested: Parameters<typeof schedulerLocation>[0], given = config) =>
    schedulerLocation(requested, scheme, given);
  assertEquals<unknown>(of({ address: "h:1" }), { address: "tls://h:1", isPlainByDefault: false });
  assertEquals<unknown>(of({ schedulerFile: "s.json" }), { file: "s.json" });
  assertEquals(of({}), undefined);
  const configured = config.with({ "scheduler-address": "tcp://h:1" });
  assertEquals<unknown>(of({}, configured), { address: "tcp://h:1", isPlainByDefault: false });
  assertThrows(() => of({ address: "h:1", schedulerFile: "s.json" }), TypeError, "give only one of them");
});
