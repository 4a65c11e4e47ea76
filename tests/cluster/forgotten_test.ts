import { assertEquals } from "@std/assert";

Deno.test("Unreferenced Futures are released and their results freed, while a referenced Future is kept", async () => {
  const script = new URL("../support/fixtures/forgotten.ts", import.meta.url);
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "--quiet", "--no-check", "--v8-flags=--expose-gc", script.href],
    signal: AbortSignal.timeout(180_000),
  }).output();
  assertEquals(success, true, new TextDecoder().decode(stderr));
  const { waited, before, after, kept, status } = JSON.parse(new TextDecoder().decode(stdout));
  assertEquals([before, after, status], [52, [kept], "finished"]);
  assertEquals(waited, "AbortError");
});
