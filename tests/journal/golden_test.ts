/**
 * Every release must continue from the journals in `testdata/`. Never change or delete one: if a test fails,
 * make the code read the old form again. `scheduler/journal/sqlite_format.ts` has the rules.
 */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { fileURLToPath } from "node:url";
import { sentArguments } from "../../launcher/replay.ts";
import { Client, type Future, Scheduler, Security, TimeoutError, Worker } from "../../mod.ts";
import type { JobOutput } from "../../protocol/messages/monitoring/jobs.ts";
import type { KeptTask } from "../../protocol/messages/requests/kept_calls.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { standardState } from "../../scheduler/driver/create_state_machine.ts";
import { decodeRows } from "../../scheduler/journal/rows.ts";
import { PAYLOAD_VERSION, SCHEMA_VERSION } from "../../scheduler/journal/sqlite_format.ts";
import { readJournalFile } from "../../scheduler/journal/sqlite_store.ts";
import { FACT_KINDS, StoredFacts } from "../../scheduler/state/model/journal_facts.ts";
import { machineOf } from "../../scheduler/state/scheduler_state.ts";
import { Folder } from "../support/files/files.ts";
import { ARGUMENTS, GOLDEN_FOLDER, goldenName, SETTINGS, TAGGED } from "../support/journal/golden_values.ts";

const NAMES = Array.from(Deno.readDirSync(GOLDEN_FOLDER), ({ name }) => name);
const ADVICE = "see tests/support/journal/write_golden.ts";

function pathOf(name: string): string {
  return fileURLToPath(new URL(name, GOLDEN_FOLDER));
}

Deno.test("The golden journals have the current format, and an example of every kind of fact", async () => {
  assert(NAMES.includes(goldenName(SCHEMA_VERSION, PAYLOAD_VERSION)), `The format has no journal: ${ADVICE}`);
  const journals = await Promise.all(NAMES.map((name) => readJournalFile(pathOf(name))));
  const kinds = new Set(journals.flatMap(({ rows }) => rows.map(({ kind }) => kind)));
  assertEquals([...FACT_KINDS].filter((kind) => !kinds.has(kind)), [], `Kinds have no example: ${ADVICE}`);
});

Deno.test("Scheduler keeps the detached job of a golden journal on its worker", async () => {
  const path = pathOf("schema-1-payload-1-detached.journal");
  const state = standardState({ validate: true });
  const facts = decodeRows(path, (await readJournalFile(path)).rows);
  state.handle([{ op: "open-journal", id: "", facts }], 0);
  state.validateState();
  const { features, workersByName } = machineOf(state);
  assertEquals(
    [features.jobs.find("nightly")?.state, workersByName.named("golden")?.programCount],
    ["running", 1],
  );
});

Deno.test("Scheduler has the jobs of a golden journal, with their counts, errors and output", async () => {
  const path = pathOf("schema-1-payload-1-jobs.journal");
  const state = standardState({ validate: true });
  state.handle(
    [{ op: "open-journal", id: "", facts: decodeRows(path, (await readJournalFile(path)).rows) }],
    0,
  );
  state.validateState();
  const [earlier, running] = Array.from(machineOf(state).features.jobs.values(), (job) => job.record());
  assertEquals(
    [earlier?.name, earlier?.state, earlier?.failures[0]?.error],
    ["earlier", "failed", "TypeError: no"],
  );
  assertEquals(
    [earlier?.tasks.done, running?.state, running?.tasks.done, running?.tasks.failed],
    [1, "running", 2, 1],
  );
  const request = SCHEDULER_OPERATIONS.get_job_output.request({
    op: "get_job_output",
    job: "earlier",
    from: 0,
  });
  const { answers } = state.handle([{ op: "request", ask: 0, request }], 0);
  const { lines } = (answers[0]?.[1] as { reply: JobOutput }).reply;
  assertEquals(lines.map(({ key, text }) => `${key}: ${text}`), ["greeting: hello"]);
});

Deno.test("Scheduler has the kept task of a golden journal, with its input", async () => {
  const path = pathOf("schema-2-payload-1-kept.journal");
  const state = standardState({ validate: true });
  state.handle(
    [{ op: "open-journal", id: "", facts: decodeRows(path, (await readJournalFile(path)).rows) }],
    0,
  );
  const request = SCHEDULER_OPERATIONS.get_kept_call.request({ op: "get_kept_call", job: "failing" });
  const { answers } = state.handle([{ op: "request", ask: 0, request }], 0);
  const { reply } = answers[0]?.[1] as { reply: KeptTask };
  const args = sentArguments(reply, { refusal: ({ reason }) => new Error(reason) });
  assertEquals([reply.key, reply.error, args], ["kept", "Error: no", [1, "row"]]);
});

async function checkTasks(client: Client): Promise<void> {
  assertEquals(JSON.parse(await client.variable<string>("report").get()), {
    source: 21,
    closure: 30,
    module: 101,
    fused: 8,
    options: "limited",
  });
  const echoes = await client.dataset<Record<string, Future<unknown>>>("echoes").get();
  assertEquals(await client.gather(echoes), ARGUMENTS);
  const failed = await client.variable<Future<unknown>>("failed").get();
  await assertRejects(() => failed.result(), Error, "out of range");
}

/** Returns the Future that was in the queue. */
async function checkSharedValues(client: Client): Promise<{ queued: Future<number> }> {
  assertEquals(await client.semaphore("database", 2).count(), 1);
  await assertRejects(() => client.multiLock(["right"]).acquire({ timeout: 1 }), TimeoutError);
  assertEquals(await client.variable("settings").get(), SETTINGS);
  assertEquals(await client.metadata("run").get(), { owner: "ada", number: 1 });
  assertEquals(await client.event("started").isSet(), true);
  // The client that wrote the journal could still come back for the item "sent".
  const queue = await client.queue<string | Future<number>>("jobs");
  const [first, future, last] = [await queue.get(), await queue.get(), await queue.get()];
  assertEquals([first, last], ["first", "last"]);
  return { queued: future as Future<number> };
}

for (const name of NAMES) {
  Deno.test(`Scheduler finishes the work of ${name}, and has its shared values`, async () => {
    using folder = new Folder();
    const journal = folder.file("journal", await Deno.readFile(pathOf(name)));
    const security = await Security.temporary();
    const options = { security, validate: true };
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, journal, ...options });
    await using client = await Client.connect(scheduler.address, { security });
    const { queued } = await checkSharedValues(client);
    // The worker replaces the one in the journal, which has the same name.
    const place = { name: "golden", nthreads: 1, resources: { later: 1 } };
    await using _worker = await Worker.start(scheduler.address, { ...place, ...options });
    await checkTasks(client);
    assertEquals(await queued.result(), 7);
    if (!name.startsWith("schema-1-")) { // its result was lost with the earlier worker
      const payment = await client.variable<Future<unknown>>("payment").get();
      await assertRejects(() => payment.result(), Error, "is not started again");
    }
    assertEquals((await client.topic("greetings").events()).length, 1, "The worker plugin has not run");

    // The file now has facts of this release, so an older release must see its versions.
    const { schemaVersion, payloadVersion } = await readJournalFile(journal);
    assertEquals([schemaVersion, payloadVersion], [SCHEMA_VERSION, PAYLOAD_VERSION]);
  });

  Deno.test(`decodeRows reads every tag in ${name}`, async () => {
    const facts = new StoredFacts(decodeRows(name, (await readJournalFile(pathOf(name))).rows));
    assertEquals(facts.of("metadata").find(({ id }) => id[0] === "tags")?.value.data, TAGGED);
  });
}
