import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { startCluster, type TestCluster } from "../../tests/support/clusters/cluster.ts";
import { fetchExplanation } from "./explain.ts";
import { UsageError } from "../flags/flags.ts";
import { fetchLogs, mergedLogs } from "./logs.ts";
import { fetchStory } from "./story.ts";
import { type CommandTarget, parseCommand } from "./subcommand.ts";

async function question({ scheduler, security }: TestCluster): Promise<CommandTarget> {
  const commOptions = await loadCommOptions(security, "client");
  return { address: scheduler.address as CommandTarget["address"], commOptions, timeoutMs: 60_000 };
}

Deno.test("A command that takes a key explains the argument order if the address comes first", async () => {
  const ask = () => parseCommand("story", "", ["tls://10.0.0.5:8786", "load"], { operand: "KEY" });
  assertEquals(
    (await assertRejects(ask, UsageError)).message,
    '"tls://10.0.0.5:8786" is an address, but KEY must come before the address',
  );
});

Deno.test("story reports what happened to a task, and where it is", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const future = cluster.client.submit(() => 1);
  await future.result();
  const text = await fetchStory(await question(cluster), future.key as Key);
  assertMatch(text, /^\d{4}-\d\d-\d\dT\S+Z +released +waiting +update-graph-\S+$/m);
  assertMatch(text, /^\S+Z +processing +memory +task-finished-\S+$/m);
  assertMatch(
    text,
    new RegExp(`^${future.key} is in state "memory", on w0 \\(${cluster.workers[0]?.address}\\)$`, "m"),
  );
});

Deno.test("story of a key that the scheduler never saw says so", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const asked = await question(cluster);
  const nothing =
    'There is no task "typo" now. If it is gone, "client story" with its full key shows its history';
  await assertRejects(
    () => fetchStory(asked, "typo"),
    Error,
    'no task "typo", and no recorded transitions for that key.',
  );
  assertEquals((await assertRejects(() => fetchExplanation(asked, "typo"), Error)).message, nothing);
});

Deno.test("story and explain accept a key prefix, and list the matches if it is ambiguous", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const load = (x: number) => x;
  const futures = cluster.client.map(load, [1, 2]);
  const [first = "", second = ""] = futures.map(({ key }) => key);
  await cluster.client.gather(futures);
  const asked = await question(cluster);
  const typed = Array.from(first, (_, i) => first.slice(0, i + 1)).find((text) => !second.startsWith(text)) ??
    "";
  assertMatch(await fetchStory(asked, typed), new RegExp(`^${first} is in state "memory"`, "m"));
  assertMatch(await fetchExplanation(asked, typed), new RegExp(`^${first} +memory`, "m"));
  const error = await assertRejects(() => fetchStory(asked, "load-"), Error);
  assertMatch(error.message, /^There is no task "load-"\. Did you mean one of these\?\nload-\w+\nload-\w+$/);
});

Deno.test("logs has the lines of all roles in the order of time, and no more than asked for", async () => {
  await using cluster = await startCluster({ nWorkers: 2 });
  const fail = () => {
    throw new Error("broken \x1b[2J");
  };
  await cluster.client.submit(fail).exception();
  const text = await fetchLogs(await question(cluster), 1000);
  assertMatch(text, /^scheduler +\d{4}-\S+ \S+ - distributed\.scheduler - INFO/m);
  assertMatch(text, /^w\d \(tls:\S+\) +\d{4}-\S+ \S+ - distributed\.worker - WARNING - Compute Failed$/m);
  assert(!text.includes("\x1b"));
  const times = Array.from(
    text.matchAll(/^\S+(?: \(\S+\))? +(\d{4}-\d\d-\d\d \S+) - /gm),
    ([, time]) => time,
  );
  assertEquals(times, times.toSorted());
  assertMatch(await fetchLogs(await question(cluster), 1), /^\S+ .*\n(?: {4}.*\n)*$/);
});

Deno.test("logs keeps the order of lines that a role wrote in the same millisecond", () => {
  const time = "2026-12-20 06:28:24,424";
  const answer = [["INFO", `${time} - a`], ["INFO", `${time} - c`], ["INFO", `${time} - b`]]; // latest first
  const worker = [["INFO", "2026-12-20 06:28:24,423 - w"]];
  assertEquals(
    mergedLogs([["s", answer], ["w", worker]], 3),
    `s  ${time} - b\ns  ${time} - c\ns  ${time} - a\n`,
  );
});

Deno.test("explain shows what a task waits for, and why each worker can't run it", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const needsGpu = cluster.client.with({ resources: { GPU: 1 } }).submit(() => 1);
  const later = cluster.client.submit((x: number) => x, needsGpu);
  await cluster.client.schedulerInfo();
  const asked = await question(cluster);
  const text = await fetchExplanation(asked, later.key as Key);
  assertMatch(text, new RegExp(`^${later.key} +waiting +it needs 1 result that is not there yet$`, "m"));
  assertMatch(text, new RegExp(`^${needsGpu.key} +no-worker +no worker has the resources {"GPU":1}$`, "m"));
  const reason = `lacks resources: it has {}, but the task needs {"GPU":1}`;
  assertMatch(
    await fetchExplanation(asked, needsGpu.key as Key),
    new RegExp(`^w0 \\(tls:\\S+\\) +${reason}$`, "m"),
  );
});
