import { assertEquals, assertMatch } from "@std/assert";
import { JournalFixture } from "../../../../tests/support/journal/journal_fixture.ts";
import { ALICE } from "../../../../tests/support/scheduler/scheduler_fixture.ts";

function withQueue(...items: string[]): JournalFixture {
  const f = new JournalFixture();
  f.ask("queue_create", { name: "q" });
  for (const data of items) f.ask("queue_put", { name: "q", data });
  f.commit();
  return f;
}

function put(f: JournalFixture, number: number): unknown {
  return f.answer("queue_put", { name: "q", data: number, request_id: [ALICE, 0, number] });
}

function get(f: JournalFixture, number: number): () => unknown {
  return f.ask("queue_get", { name: "q", token: `${ALICE}/${number}`, request_id: [ALICE, 0, number] });
}

function sizeOf(f: JournalFixture): unknown {
  return f.answer("queue_qsize", { name: "q" });
}

for (const isCommitted of [true, false]) {
  const when = isCommitted ? "after" : "before";
  Deno.test(`RepeatedRequests handles a put and a get once, with a restart ${when} their commit`, () => {
    const f = withQueue("a", "b");
    const restart = () => {
      if (isCommitted) f.commit();
      f.restart();
    };
    put(f, 1);
    restart();
    assertEquals([put(f, 1), put(f, 1), sizeOf(f)], [null, null, 3]);
    f.commit();
    const item = { type: "msgpack", value: "a" };
    assertEquals(get(f, 2)(), item);
    restart();
    assertEquals([get(f, 2)(), get(f, 2)(), sizeOf(f)], [item, item, 2]);
  });
}

Deno.test("RepeatedRequests gives an item to the repetition of a waiting get, not to the original", () => {
  const f = withQueue();
  const [first, again] = [get(f, 1), get(f, 1)];
  for (const data of ["a", "b"]) f.ask("queue_put", { name: "q", data });
  assertMatch(String(first()), /^CancelledError: The client has repeated/);
  assertEquals([again(), sizeOf(f)], [{ type: "msgpack", value: "a" }, 1]);
});

Deno.test("RepeatedRequests refuses a late copy of an earlier request, and keeps one reply per slot", () => {
  const f = withQueue();
  put(f, 1);
  put(f, 2);
  f.commit();
  assertEquals(f.facts.filter(({ kind }) => kind === "reply").length, 1);
  f.restart();
  assertEquals([put(f, 1), sizeOf(f)], ["CancelledError: The request is outdated", 2]);
});

Deno.test("RepeatedRequests forgets the replies of a client that has left, and refuses its requests", () => {
  const f = withQueue();
  put(f, 1);
  f.commit();
  f.handle({ op: "remove-client", client: ALICE });
  f.commit();
  assertEquals(f.facts.filter(({ kind }) => kind === "reply"), []);
  assertMatch(String(put(f, 1)), /^CancelledError: Client alice has disconnected/);
  assertEquals(sizeOf(f), 1);
});
