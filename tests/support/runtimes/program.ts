/**
 * One program for Deno, Node and Bun: what a client does, printed so that it is the same everywhere. Takes
 * the scheduler's address, and for `tls://` the folder of the certificates.
 */

import {
  asCompleted,
  Client,
  closure,
  delayed,
  registerClass,
  remoteModule,
  type Security,
  TaskError,
} from "../../../mod.ts";
import process from "node:process";

const [address = "", folder = ""] = process.argv.slice(2);

function print(...values: readonly unknown[]): void {
  process.stdout.write(`${values.map((value) => JSON.stringify(value)).join(" ")}\n`);
}

const security: Security = {
  tlsCaFile: `${folder}/ca.pem`,
  tlsClientCert: `${folder}/client.pem`,
  tlsClientKey: `${folder}/client.key`,
};

{
  await using client = await Client.connect(address, folder === "" ? {} : { security });

  const squares = client.map((x: number): number => x * x, [1, 2, 3]);
  const total = client.submit((all: readonly number[]): number => all.reduce((a, b) => a + b, 0), squares);
  print("gather", await client.gather(squares), await total.result());

  let done = 0;
  for await (const one of asCompleted(squares)) done += await one.result();
  print("asCompleted", done);

  const numbers = await client.scatter(new Float64Array([1.5, 2.5]));
  const values = client.submit(
    async (given: Float64Array, more: Map<string, bigint>) => {
      await Promise.resolve();
      return {
        doubled: given.map((x) => 2 * x),
        more,
        when: new Date(0),
        bytes: new Uint8Array(100_000).fill(7),
      };
    },
    numbers,
    new Map([["big", 2n ** 70n]]),
  );
  const { doubled, more, when, bytes } = await values.result();
  print("values", [...doubled], String(more.get("big")), when.toISOString(), bytes.length, bytes.at(-1));

  const later = client.map(
    (at: Temporal.Instant) => at.add({ seconds: 1 }),
    [new Temporal.Instant(-1n), new Temporal.Instant(1n)],
  );
  print("instants", await client.gather(later));

  const large = client.submit(
    (length: number) => Uint8Array.from({ length }, (_, i) => i % 251),
    3_000_000,
  );
  const read = await large.result();
  print("large", read.length, read.every((byte, i) => byte === i % 251));
  const given = await client.scatter(new Uint8Array(20_000_000).fill(7));
  print(
    "scatter",
    await client.submit((bytes: Uint8Array) => bytes.length * Number(bytes.at(-1)), given).result(),
  );

  const rows = Array.from({ length: 1000 }, (_, id) => ({ id, name: `n${id}` })); // they go by columns
  const reverse = delayed((all: typeof rows) => all.toReversed());
  const append = delayed((all: typeof rows, more: typeof rows) => [...all, ...more]);
  const joined = client.compute(append(reverse(rows), rows), { fuse: true });
  print("fused", joined.key.slice(0, 5), (await joined.result()).slice(999, 1001));

  const basename = client.submit(
    remoteModule<typeof import("node:path")>("node:path").basename,
    "/data/log.txt",
  );
  print("remoteModule", await basename.result());

  const failing = client.submit((drink: string): string => {
    const wanted = drink.toUpperCase();
    throw new RangeError(`no more ${wanted}`); // the line of the error
  }, "tea");
  const error = await failing.exception();
  print("error", error instanceof RangeError, error instanceof TaskError, error?.message);
  const [, mapped = failing] = client.map((text: string): string => JSON.parse(text), ["1", "{"]);
  const { index } = await mapped.exception() as TaskError;
  const replayed = await client.replay(failing).catch(({ message }) => message);
  print("replay", index, await client.inputsOf(failing), replayed, await client.replay(basename));
  print("stack", error?.stack?.split("\n")[1]?.trim());

  const factor = Math.max(3, Math.random()); // workers could rebuild a constant
  try {
    print("captured", await client.submit((x: number) => x * factor, 14).result());
  } catch (reason) {
    print("refused", reason instanceof Error && reason.name);
  }

  class Weight {
    grams = 0;
    get kilos(): number {
      return this.grams / 1000;
    }
  }
  registerClass(Weight);
  const weigh = closure({ Weight, factor, total }, async (blob: Blob, file: File, url: URL) => {
    const weight = new Weight();
    weight.grams = factor * await total.result() + blob.size;
    return [weight, new URL(`${await blob.text()}/${file.name}`, url)] as const;
  });
  const [weight, url] = await client.submit(
    weigh,
    new Blob(["b"]),
    new File([], "c"),
    new URL("https://example.com/a"),
  )
    .result();
  print("closure", weight.kilos, url.href);

  const lock = client.lock("program");
  const lease = await lock.acquire();
  await lease.release();
  const links = await client.links();
  print("tls", links[0]?.tls?.protocol ?? "none");
}
print("closed");
