import { assert, assertEquals, assertRejects } from "@std/assert";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { fileURLToPath } from "node:url";
import { S3 } from "../../storage/s3.ts";
import { FileChangedError, type FileInfo, StorageError } from "../../storage/storage.ts";
import { Folder } from "../support/files/files.ts";
import { runToEnd } from "../support/processes.ts";
import { HAS_S3_SERVER, S3_CREDENTIALS, startS3Server } from "../support/servers/s3_server.ts";

type Fault = "busy" | "reset" | "cut";

/** A TCP proxy that gives the next requests the faults in `faults`, which it consumes. */
async function startProxy(target: string, faults: Fault[]): Promise<{ endpoint: string } & AsyncDisposable> {
  const sockets: Socket[] = [];
  const server = createServer((client) => {
    const upstream = connect(Number(new URL(target).port), "127.0.0.1");
    let allowance = Infinity;
    for (const [one, other] of [[client, upstream], [upstream, client]] as const) {
      sockets.push(one.on("error", () => {}).on("close", () => other.end()));
    }
    client.on("data", (data: Buffer) => {
      const fault = /^(GET|PUT|POST|HEAD) \//.test(data.toString("latin1", 0, 8))
        ? faults.shift()
        : undefined;
      if (fault === "cut") allowance = 50_000;
      if (fault === "busy") {
        client.end("HTTP/1.1 503 Slow Down\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
      } else if (fault === "reset") client.destroy();
      else upstream.write(data);
    });
    upstream.on("data", (data: Buffer) => {
      if (allowance > 0) client.write(data.subarray(0, Math.min(allowance, data.length)));
      if ((allowance -= data.length) <= 0) client.end();
    });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await once(server.close(), "close");
    },
  };
}

Deno.test("S3 works with a real server", { ignore: !HAS_S3_SERVER }, async (t) => {
  using folder = new Folder();
  for (let i = 0; i < 1003; i++) folder.file(`bucket/many/${i}.txt`, "x");
  folder.file("bucket/many/deep/a.txt", "x");
  await using server = await startS3Server(folder.path);
  const faults: Fault[] = [];
  await using proxy = await startProxy(server.endpoint, faults);
  const open = (env: Record<string, string>) => new S3({ endpoint: proxy.endpoint }, (name) => env[name]);
  const s3 = open(S3_CREDENTIALS);
  const stat = async (url: string) => await s3.stat(url) as FileInfo;
  const read = async (file: FileInfo, start = 0, end = file.size) =>
    Buffer.concat(await Array.fromAsync(s3.read(file, start, end)));

  await t.step("a listing has all pages, despite failed requests", async () => {
    faults.push("busy", "cut");
    const files = await Array.fromAsync(s3.list("s3://bucket/many", 1));
    assertEquals([new Set(files.map(({ url }) => url)).size, files.length, faults], [1003, 1003, []]);
    assertEquals((await Array.fromAsync(s3.list("s3://bucket/many/", Infinity))).length, 1004);
    assertEquals(await Array.fromAsync(s3.list("s3://bucket/none", 1)), []);
  });

  await t.step("an object with an odd name is written, listed, read by version and deleted", async () => {
    const url = "s3://bucket/odd/a b+c&<é>%20'(1).txt";
    await s3.write(url, [Buffer.from("hello "), Buffer.from("world")]);
    const file = await stat(url);
    assertEquals(await Array.fromAsync(s3.list("s3://bucket/odd", 1)), [file]);
    assertEquals(String(await read(file, 3, 8)), "lo wo");
    await s3.write(url, [Buffer.from("HELLO WORLD")]);
    await assertRejects(() => read(file), FileChangedError);
    await s3.remove(url);
    assertEquals(await s3.stat(url), undefined);
  });

  await t.step("a large object is uploaded in parts, and a broken download resumes", async () => {
    const bytes = Buffer.alloc(9_000_000, "0123456789abcdefg");
    faults.push("busy", "reset");
    await s3.write("s3://bucket/large", [bytes.subarray(0, 5), bytes.subarray(5)]);
    const file = await stat("s3://bucket/large");
    faults.push("cut", "reset", "cut");
    assert((await read(file, 7)).equals(bytes.subarray(7)));
    assertEquals(faults, []);

    const failing = function* () {
      yield bytes;
      throw new RangeError("from the job");
    };
    await assertRejects(() => s3.write("s3://bucket/unfinished", failing()), RangeError);
    assertEquals(await s3.stat("s3://bucket/unfinished"), undefined);
  });

  await t.step("a refusal says what to do, and shows no credentials", async () => {
    const list = (env: Record<string, string>) => Array.fromAsync(open(env).list("s3://bucket/many", 1));
    await assertRejects(() => list({}), StorageError, "set AWS_ACCESS_KEY_ID");
    const wrong = { ...S3_CREDENTIALS, AWS_SECRET_ACCESS_KEY: "wrong-secret" };
    const { message } = await assertRejects(() => list(wrong), StorageError, "SignatureDoesNotMatch");
    assert(!/test-key-id|wrong-secret/.test(message), message);
  });

  await t.step("formats write and read s3: URLs, with credentials from the environment", async () => {
    const script = fileURLToPath(new URL("s3_round_trip.ts", import.meta.url));
    const flags = [`--allow-net=${new URL(server.endpoint).host}`, "--allow-read", "--allow-env=AWS_*"];
    const { stdout, stderr } = await runToEnd({
      command: [Deno.execPath(), "run", "--no-prompt", ...flags, script, server.endpoint],
      env: S3_CREDENTIALS,
    });
    assertEquals(
      stdout,
      ["csv", "ndjson", "parquet"].map((format) => `${format} refused 7,8,9 7,8,9 1,2,3\n`).join(""),
      stderr,
    );
  });
});
