import { assert, assertEquals, assertThrows } from "@std/assert";
import { MessageError } from "../types/field_validators.ts";
import { SCHEDULER_OPERATIONS as S } from "./scheduler_operations.ts";
import { WORKER_OPERATIONS as W } from "./worker_operations.ts";

Deno.test("A refused registration has the form of the first message that the peer expects", () => {
  const client = S["register-client"];
  assertEquals(client.reply(client.refusal("no")), [{ op: "stream-start", error: "no" }]);
  const worker = S["register-worker"];
  assertEquals(worker.reply(worker.refusal("no", 5)), { status: "error", message: "no", time: 5 });
  assert(W["register-worker"].refusal === worker.refusal);
  const nanny = S.register_nanny;
  assertEquals(nanny.reply(nanny.refusal("no")), { status: "error", message: "no", "nanny-plugins": {} });
});

Deno.test("register-worker distinguishes numeric names from strings, as Python does", () => {
  const message = {
    op: "register-worker",
    address: "a",
    status: "init",
    nthreads: 1,
    now: 1,
    resources: {},
    metrics: { bandwidth: { total: 1, workers: {}, types: {} } },
  };
  const read = (name: unknown) => S["register-worker"].request({ ...message, memory_limit: null, name });
  assertEquals([7, "7"].map(read).map(({ name, isNumbered }) => [name, isNumbered]), [
    ["7", true],
    ["7", undefined],
  ]);
});

Deno.test("A client can't register under a name that the scheduler reserves for holding tasks", () => {
  const register = (client: string) =>
    S["register-client"].request({ op: "register-client", client, versions: {} });
  for (const name of ["fire-and-forget", "published-x", "queue-x", "variable-x"]) {
    assertThrows(() => register(name), MessageError, "does not reserve", name);
  }
  assertEquals(register("Client-queue-x").client as string, "Client-queue-x");
});
