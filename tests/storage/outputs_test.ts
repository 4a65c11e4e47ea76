/** On disk and in S3, a writer deletes only what it replaces, and a failed job changes no other's output. */

import { assertEquals, assertInstanceOf, assertRejects } from "@std/assert";
import { from, readCsv, readNdjson } from "../../bag.ts";
import { sinkOf } from "../../collections/formats/options.ts";
import type { StagedFile } from "../../collections/formats/common/format.ts";
import { beginOutput, commitOutput, discardOutput } from "../../collections/formats/output_folder.ts";
import { stagedUrl, writePart, writeSingleFile } from "../../collections/formats/write.ts";
import type { Client } from "../../mod.ts";
import { type S3Options, Storage } from "../../storage/storage.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { Folder, readRows } from "../support/files/files.ts";
import { HAS_S3_SERVER, startS3Server } from "../support/servers/s3_server.ts";
import { VersionedS3 } from "../support/servers/versioned_s3.ts";

const BY_DAY = { partitionBy: ["day"] };
const SOME_DAYS = { ...BY_DAY, overwrite: "partitions" } as const;

/** Helpers for one output folder. A row is written as its day and a text, such as `"mon old"`. */
function outputAt(client: Client, out: string, place: { s3?: S3Options }) {
  const storage = new Storage(place);
  const rowsOf = (texts: string[]) => texts.map((text) => ({ day: text.slice(0, 3), v: text.slice(4) }));
  return {
    out,
    place,
    bag: (...texts: string[]) => from(client, rowsOf(texts)),
    write: (texts: string[], options = {}) =>
      from(client, rowsOf(texts)).writeNdjson(out, { ...place, ...options }),
    read: async () =>
      (await readRows("ndjson", out, place) as Record<string, string>[]).map(({ day, v }) => `${day} ${v}`),
    files: async () =>
      (await Array.fromAsync(storage.list(out), ({ url }) => url.slice(out.length + 1))).sort(),
    put: (path: string, text: string) => storage.write(`${out}/${path}`, [new TextEncoder().encode(text)]),
    /** Begins a job, whose tasks the test runs one by one. */
    async begin(options = {}) {
      const destination = await beginOutput(
        sinkOf("ndjson", out, { ...place, ...options }),
        crypto.randomUUID(),
        [],
      );
      const files: StagedFile[] = [];
      return {
        async write(index: number, text: string) {
          files.push(...(await writePart(destination, index, [rowsOf([text])])).files);
        },
        /** Like `write`, for a run that was cancelled, so that the job never gets its result. */
        writeLate: (index: number, text: string) => writePart(destination, index, [rowsOf([text])]),
        commit: () => commitOutput(destination, { files, escaped: [] }),
        discard: () => discardOutput(destination),
      };
    },
  };
}

type Output = ReturnType<typeof outputAt>;

/** Runs a commit, whose first move of a file is replaced by `instead`. */
async function interrupted(
  commit: () => Promise<void>,
  instead: (move: () => Promise<void>) => Promise<unknown>,
) {
  const { move } = Storage.prototype;
  Storage.prototype.move = async function (from, to) {
    Storage.prototype.move = move;
    await instead(() => move.call(this, from, to));
  };
  await commit().finally(() => Storage.prototype.move = move);
}

const crash = () => Promise.reject(new RangeError("crash"));

/** Stages `text` as the single CSV file of a new job. */
async function stageSingleFile({ out, place }: Output, text: string) {
  const sink = sinkOf("csv", `${out}/a.csv`, { ...place, singleFile: true });
  const destination = await beginOutput(sink, crypto.randomUUID(), []);
  const { files } = await writeSingleFile(destination, "a.csv", [[{ text }]]);
  const needsManifest = files.some(({ needsManifest }) => needsManifest);
  return {
    url: stagedUrl(destination, files[0] as StagedFile),
    commit: () => commitOutput(destination, { files, escaped: [], needsManifest }),
    discard: () => discardOutput(destination),
  };
}

/** Runs a commit that crashes after it has changed `count` files. Returns false if it has ended before. */
async function crashesAfter(count: number, commit: () => Promise<void>): Promise<boolean> {
  using patches = new DisposableStack();
  for (const name of ["write", "move", "remove", "erase"] as const) {
    const real = Storage.prototype[name];
    patches.defer(() => Object.assign(Storage.prototype, { [name]: real }));
    Storage.prototype[name] = function (this: Storage, ...args: unknown[]) {
      return count-- > 0 ? Reflect.apply(real, this, args) : crash();
    };
  }
  await commit().catch((error) => assertInstanceOf(error, RangeError));
  return count < 0;
}

const CASES: Record<string, (output: Output, client: Client) => Promise<void>> = {
  async "refuse to delete another format, before the job runs"({ out, place, bag, write, files }) {
    await bag("mon old").writeCsv(out, { ...place, ...BY_DAY });
    for (const options of [BY_DAY, SOME_DAYS]) {
      await assertRejects(
        () =>
          bag("mon new").map(() => Promise.reject(new Error("ran"))).writeNdjson(out, {
            ...place,
            ...options,
          }),
        TypeError,
        "day=mon/part-00000.csv, which is in another format",
      );
    }
    await bag("mon new").writeCsv(out, { ...place, ...BY_DAY, compression: "gzip" });
    assertEquals(await files(), [".dask-manifest", "day=mon/part-00000.csv.gz"]);
    await write(["tue new"], { overwrite: true });
    assertEquals(await files(), [".dask-manifest", "part-00000.ndjson"]);
  },

  async "refuse to delete a partition that the job did not write"({ write, read, files }) {
    await write(["mon a", "mon b", "tue c"], BY_DAY);
    const before = await files();
    for (const rows of [["tue new"], []]) {
      await assertRejects(() => write(rows, BY_DAY), TypeError, "would delete day=mon/");
    }
    for (const options of [{}, { partitionBy: ["day", "v"] }, { ...SOME_DAYS, partitionBy: ["v"] }]) {
      await assertRejects(() => write(["mon new"], options), TypeError, "partitioned differently");
    }
    assertEquals([await read(), await files()], [["mon a", "mon b", "tue c"], before]);
    await write(["tue d", "mon e", "wed f"], BY_DAY);
    assertEquals(await read(), ["mon e", "tue d", "wed f"]);
    await write(["tue g"], { ...BY_DAY, overwrite: true });
    assertEquals(await files(), [".dask-manifest", "day=tue/part-00000.ndjson"]);
  },

  async "replace an output without partitions also by no rows, but not by partitions"({ write, read }) {
    await write(["mon old"]);
    await assertRejects(() => write(["mon new"], BY_DAY), TypeError, "partitioned differently");
    await write([]);
    assertEquals(await read(), []);
  },

  async "replace only the written partitions, if told so"({ write, read, put }) {
    await write(["mon a", "tue b", "tue c"], SOME_DAYS);
    await put("day=sun/part-0.ndjson", '{"v":"foreign"}\n');
    await put("day=t%75e/part-0.ndjson", '{"v":"foreign"}\n');
    assertEquals((await write(["tue d", "wed e"], SOME_DAYS)).files.length, 2);
    await write([], SOME_DAYS);
    assertEquals(await read(), ["mon a", "sun foreign", "tue d", "wed e"]);
    await assertRejects(() => write(["mon f"], BY_DAY), TypeError, "day=sun/part-0.ndjson, which");
    await assertRejects(() => write([], { overwrite: "partitions" }), TypeError, 'needs "partitionBy"');
  },

  async "keep the escapes and types of the other partitions"({ out, place }, client) {
    const options = { ...place, ...SOME_DAYS };
    for (const day of ["mon", "tue"]) {
      await from(client, [{ day, v: "=1" }]).writeCsv(`${out}/csv`, { ...options, escapeFormulas: true });
    }
    assertEquals(await readCsv(client, `${out}/csv`, place).map(({ v }) => v).toArray(), ["=1", "=1"]);
    for (const day of ["7", null]) await from(client, [{ day, v: 1 }]).writeNdjson(`${out}/json`, options);
    assertEquals(await readNdjson(client, `${out}/json`, place).toArray(), [
      { day: "7", v: 1 },
      { day: null, v: 1 },
    ]);
  },

  async "never keep a partition that is half replaced"({ write, read, begin }) {
    await write(["mon a", "tue b", "tue c"], BY_DAY);
    const job = await begin(SOME_DAYS);
    for (const index of [0, 1]) await job.write(index, "tue lost");
    await assertRejects(() => interrupted(job.commit, crash), RangeError);
    await job.discard();
    await assertRejects(() => write(["wed d"], SOME_DAYS), TypeError, "has failed to replace day=tue/");
    await write(["tue e"], SOME_DAYS);
    assertEquals(await read(), ["mon a", "tue e"]);
  },

  async "keep the late task of another job out of a new folder"({ write, read, files, begin }) {
    const first = await begin();
    await write(["mon second"]);
    await first.write(0, "mon first");
    await assertRejects(first.commit, TypeError, "another job has begun");
    await first.discard();
    assertEquals([await read(), await files()], [["mon second"], [".dask-manifest", "part-00000.ndjson"]]);
  },

  async "keep the cancelled run of a task from replacing its rerun's part"({ read, files, begin }) {
    const job = await begin();
    await job.write(0, "mon rerun");
    await job.writeLate(0, "mon cancelled");
    await job.commit();
    assertEquals([await read(), await files()], [["mon rerun"], [".dask-manifest", "part-00000.ndjson"]]);
  },

  async "finish a replacement during which another job begins and fails"({ write, read, begin }) {
    await write(["mon old", "tue old"]);
    const job = await begin();
    for (const [index, text] of ["mon new", "tue new"].entries()) await job.write(index, text);
    await interrupted(job.commit, (move) => begin().then((other) => other.discard()).then(move));
    assertEquals(await read(), ["mon new", "tue new"]);
  },

  async "stop a replacement that a later job has overtaken"({ write, read, begin }) {
    await write(["mon old", "tue old"]);
    const slow = await begin();
    await slow.write(0, "mon slow");
    const overtaken = interrupted(slow.commit, (move) => move().then(() => write(["mon fast", "tue fast"])));
    await assertRejects(() => overtaken, TypeError, "another job has begun");
    assertEquals(await read(), ["mon fast", "tue fast"]);
  },

  async "finish a single file, wherever its commit was interrupted"(output) {
    // A file with a line break has a manifest, which the next job must delete.
    for (const [before, end] of [["", ""], ["\n", ""], ["", "\n"]]) {
      for (let [count, hasCrashed] = [0, true]; hasCrashed; count++) {
        await (await stageSingleFile(output, `old${before}`)).commit();
        const { commit } = await stageSingleFile(output, `new${end}`);
        hasCrashed = await crashesAfter(count, commit);
        await commit();
        assertEquals(await readRows("csv", `${output.out}/a.csv`, output.place), [{ text: `new${end}` }]);
        assertEquals(await output.files(), end === "" ? ["a.csv"] : [".a.csv.dask-manifest", "a.csv"]);
      }
    }
  },

  async "finish a single file that is in place, although another job has begun since"(output) {
    const first = await stageSingleFile(output, "one");
    await assertRejects(() => interrupted(first.commit, (move) => move().then(crash)), RangeError);
    const second = await stageSingleFile(output, "two");
    await first.commit();
    await second.commit();
    await assertRejects(first.commit, TypeError, "another job has begun");
    assertEquals(await readRows("csv", `${output.out}/a.csv`, output.place), [{ text: "two" }]);
  },

  async "don't take a lost single file for one that is in place"(output) {
    await (await stageSingleFile(output, "old")).commit();
    const job = await stageSingleFile(output, "new");
    await new Storage(output.place).remove(job.url);
    for (let attempt = 0; attempt < 2; attempt++) await assertRejects(job.commit, TypeError, "is missing");
    await job.discard();
    assertEquals(await readRows("csv", `${output.out}/a.csv`, output.place), [{ text: "old" }]);
  },

  async "replace the unlisted parts that a failed job of 0.3 wrote in place"({ write, read, put }) {
    await put(".dask-manifest", '{"format":1,"job":"j","isComplete":false,"parts":[],"escaped":[]}');
    await put("day=sun/part-00003.csv", "v\nlost\n");
    await assertRejects(read, Error, "has failed to finish");
    await write(["mon new"], SOME_DAYS);
    assertEquals(await read(), ["mon new"]);
  },
};

const SERVERS = {
  "disk": () => undefined,
  "S3": (folder: string) => startS3Server(folder, { isAnonymous: true }),
  "S3 with versioning": () => new VersionedS3(),
};

for (const [store, startServer] of Object.entries(SERVERS)) {
  Deno.test(`Writers to ${store}`, { ignore: store === "S3" && !HAS_S3_SERVER }, async (t) => {
    using folder = new Folder();
    Deno.mkdirSync(`${folder.path}/bucket`);
    await using server = await startServer(folder.path);
    await using cluster = await sharedCluster({ nWorkers: 1 });
    const [root, place] = server ? ["s3://bucket", { s3: { endpoint: server.endpoint } }] : [folder.path, {}];
    for (const [i, [name, run]] of Object.entries(CASES).entries()) {
      await t.step(name, () => run(outputAt(cluster.client, `${root}/${i}`, place), cluster.client));
    }
  });
}
