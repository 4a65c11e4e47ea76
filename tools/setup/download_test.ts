import { assertEquals, assertRejects } from "@std/assert";
import { download } from "./download.ts";

/** SHA-256 of "abc", from FIPS 180. */
const ABC = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

Deno.test("download returns the expected file, and rejects a missing or changed one", async () => {
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, ({ url }) => {
    const name = new URL(url).pathname.slice(1);
    return new Response(name, { status: name === "missing" ? 404 : 200, headers: { connection: "close" } });
  });
  const base = `http://127.0.0.1:${server.addr.port}`;
  assertEquals(new TextDecoder().decode(await download(`${base}/abc`, ABC)), "abc");
  await assertRejects(() => download(`${base}/abd`, ABC), Error, `Wrong checksum of ${base}/abd`);
  await assertRejects(() => download(`${base}/missing`, ABC), Error, "status 404");
});
