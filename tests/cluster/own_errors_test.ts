import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import * as api from "../../mod.ts";
import { workerClient } from "../../mod.ts";
import { decodeError, encodeError } from "../../protocol/values/errors/remote_error.ts";
import { deserializeValue, serializeValue } from "../../protocol/values/serialize.ts";
import * as security from "../../security/mod.ts";
import * as testing from "../../testing.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { taskError } from "../../client/futures/task_error.ts";

const ADDRESS = "tls://h:1" as Address;
const KEY = "x" as Key;

const CLASSES = new Set(
  Object.values({ ...api, ...security, ...testing }).filter((one): one is typeof api.TaskError =>
    typeof one === "function" && one.prototype instanceof Error
  ),
);

/** Arguments of the classes that do not make do with two texts. */
const ARGUMENTS: Readonly<Record<string, readonly unknown[]>> = {
  RpcError: [ADDRESS, "op", { name: "E", message: "m" }],
  RunError: ["f", { [ADDRESS]: new RangeError("m") }, {}],
  SimulationError: [1, [], {}, "m"],
  TaskError: [KEY, "E", "m"],
};

const thrown = (error: Error) => taskError(KEY, decodeError(encodeError(error)));
const sent = (error: Error) => deserializeValue(serializeValue(error, "result")) as Error;

for (const errorClass of CLASSES) {
  Deno.test(`${errorClass.name} keeps its class if a task throws it, as a cause, and as a value`, () => {
    const error: api.TaskError = Reflect.construct(errorClass, ARGUMENTS[errorClass.name] ?? ["x", "m"]);
    const ways = {
      thrown: thrown(error),
      "thrown again": thrown(thrown(error)),
      cause: thrown(new Error("outer", { cause: error })).cause,
      value: sent(error),
    };
    for (const [way, got] of Object.entries(ways)) {
      assert(got instanceof errorClass, way);
      assertEquals([got.name, got.code, got.message], [error.name, error.code, error.message], way);
    }
    assert(ways.thrown instanceof api.TaskError);
  });
}

Deno.test("RunError keeps the errors of its workers if a task throws it", () => {
  const error = thrown(new api.RunError("f", { [ADDRESS]: new RangeError("m") }, {}));
  assert(error instanceof api.RunError && error.errors[ADDRESS] instanceof RangeError);
});

Deno.test("Other errors named TimeoutError do not become instances of this package's TimeoutError", () => {
  class TimeoutError extends Error {
    override readonly name = "TimeoutError";
  }
  for (const error of [new TimeoutError("m"), new DOMException("m", "TimeoutError")]) {
    assertEquals([thrown(error), sent(error)].map((one) => one instanceof api.TimeoutError), [false, false]);
  }
});

Deno.test("A TaskError that a task rethrows gets the client's error class of the same name", () => {
  class OnlyHere extends Error {}
  const inner = taskError(KEY, { name: "OnlyHere", message: "m" });
  api.registerErrorClass(OnlyHere);
  assert(thrown(inner) instanceof OnlyHere);
});

Deno.test("FunctionSourceError and CancelledError keep their class when they pass through a worker", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const refused = await client.submit(async () => {
    let local = 1;
    (await workerClient()).submit(() => local++);
  }).exception();
  assert(refused instanceof api.FunctionSourceError, String(refused));
  assertEquals(refused.variable, "local");
  const error = new api.CancelledError(KEY, "m");
  assert(await client.submit((given: unknown) => given, error).result() instanceof api.CancelledError);
  const rejected = client.submit((given: unknown) => Promise.reject(given), error);
  assert(await rejected.exception() instanceof api.CancelledError);
});
