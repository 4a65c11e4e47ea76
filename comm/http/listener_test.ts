import { assertEquals, assertRejects } from "@std/assert";
import { HttpListener, json } from "./listener.ts";
import { PAGE_FILE } from "../../protocol/messages/requests/http_routes.ts";

Deno.test("HttpListener closes although an answer never comes", async () => {
  const asked = Promise.withResolvers<void>();
  const answer = () => {
    asked.resolve();
    return new Promise<Response>(() => {});
  };
  const place = {
    guard: null,
    address: "127.0.0.1:0",
    port: 0,
    what: "the dashboard",
    commOptions: {},
  } as const;
  await using side = await HttpListener.start({ "/never": { ...PAGE_FILE, answer } }, place);
  const answered = assertRejects(() => fetch(`http://127.0.0.1:${side.port}/never`));
  await asked.promise;
  await side.close();
  await answered;
});

Deno.test("json writes large integers, such as Python's nanoseconds, with all digits", async () => {
  assertEquals(await json({ at: [2n ** 62n + 1n] }).json(), { at: ["4611686018427387905"] });
});
