/**
 * Connects with TLS, and prints what it then finds in the pool of small `Buffer`s, and what becomes of values
 * in that pool. Arguments: the address, the folder of `dask certs`, and whether to use its `config` file.
 */

// deno-lint-ignore-file no-console
import { Buffer } from "node:buffer";
import process from "node:process";
import { Client, closure } from "../../../mod.ts";

const [address, folder, form] = process.argv.slice(2);
// One large pool keeps all that several ordinary ones would have had.
Buffer.poolSize = 2 ** 22;
const pool = Buffer.allocUnsafe(2 ** 20).buffer;
const security = {
  tlsCaFile: `${folder}/ca.pem`,
  tlsClientCert: `${folder}/client.pem`,
  tlsClientKey: `${folder}/client.key`,
};
const options = form === "config" ? { config: `${folder}/client.yaml` } : { security };
const client = await Client.connect(address, options);

const small = Buffer.from("abcdefgh");
Buffer.from("neighbour");
const other = Buffer.from("ijklmnop");
const exact = ({ buffer, byteOffset, length }: Buffer) => new Uint8Array(buffer, byteOffset, length);
const memory = (value: ArrayBufferLike | ArrayBufferView) =>
  new TextDecoder().decode(new Uint8Array("buffer" in value ? value.buffer : value));
const [whole, view] = [small.buffer, new Uint8Array(small.buffer)];
const calls: Record<string, () => Promise<unknown>> = {
  "Buffer": () => client.submit(memory, small).result(),
  "exact view": () => client.submit(memory, exact(small)).result(),
  "exact views": () =>
    client.submit(
      // The views may arrive in one buffer, whose other bytes must be blank.
      (views: Uint8Array[]) => new TextDecoder().decode(views[0]?.buffer as ArrayBuffer).replaceAll("\0", ""),
      [exact(small), exact(other)],
    ).result(),
  "argument": () => client.submit(memory, whole).result(),
  "view as argument": () => client.submit(memory, view).result(),
  "outer variable": () =>
    client.submit(closure({ whole }, () => new TextDecoder().decode(whole as ArrayBuffer))).result(),
  "scatter": async () => await client.submit(memory, await client.scatter(view)).result(),
  "result": () => client.submit(() => globalThis.Buffer.from("abcdefgh").buffer).result(),
  "view as result": () => client.submit(() => new Uint8Array(globalThis.Buffer.from("a").buffer)).result(),
};
const outcomes: Record<string, unknown> = {};
for (const [name, call] of Object.entries(calls)) {
  try {
    outcomes[name] = String(await call()).slice(0, 20);
  } catch (error) {
    outcomes[name] = /pool that small Buffers share/.test(String(error)) ? "refused" : String(error);
  }
}
await client.close();
const used = Buffer.from(pool, 2 ** 20, Math.min(2 ** 19, pool.byteLength - 2 ** 20));
console.log(JSON.stringify({ outcomes, pool: used.toString("base64") }));
