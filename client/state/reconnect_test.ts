import { assertEquals } from "@std/assert";
import type { Address, ClientId, FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import { ClientState } from "./client_state.ts";
import type { ClientEffects } from "./effects.ts";
import type { KeyState } from "./key_state.ts";
import type { ClientStimulus, FunctionBody } from "./stimulus.ts";

const INC: FunctionBody = { hash: "aa" as FunctionHash, body: new Uint8Array([1]) };
const WORKER = "tls://127.0.0.1:1" as Address;
const HEARTBEAT = 5;

/** A client state machine whose scheduler keeps its keys if the connection breaks. */
class LastingClient {
  readonly #state: ClientState;

  constructor(mayResume = true) {
    const client = "client" as ClientId;
    this.#state = new ClientState({ client, heartbeat: HEARTBEAT, now: 0, validate: true, mayResume });
  }

  do(...stimuli: ClientStimulus[]): ClientEffects {
    return this.#state.handle(stimuli, 0);
  }

  submit(fn: FunctionBody, key: string): KeyState {
    const row = [key as Key, new Uint8Array([0x90]), []] as const;
    return this.do({ op: "submit", fn, row, annotations: {} }).wanted as KeyState;
  }

  release(...keyRefs: KeyState[]): ClientEffects {
    return this.do({ op: "release", keyRefs });
  }

  flush(): ClientEffects["messages"] {
    return this.do({ op: "flush" }).messages;
  }

  interrupt(keeps = true): ClientEffects {
    return this.do({ op: "interrupt", keeps, reason: "it broke" });
  }

  resume(acked: number): string[] {
    return this.do({ op: "resume", acked }, { op: "flush" }).messages.map(({ op }) => op);
  }
}

Deno.test("ClientState sends nothing while disconnected, then resends unacknowledged messages in order", () => {
  const client = new LastingClient();
  const [first] = ["a", "b"].map((key) => {
    const state = client.submit(INC, key);
    client.flush();
    return state;
  });
  client.interrupt();
  client.release(first as KeyState);
  client.submit(INC, "c");
  assertEquals(client.do().isFlushDue, false);
  assertEquals(client.do().nextDeadline, Infinity);
  assertEquals(client.flush(), []);
  assertEquals(client.resume(1), ["update-graph", "client-releases-keys", "update-graph"]);
  assertEquals(client.do().nextDeadline, HEARTBEAT);
});

Deno.test("ClientState learns the status of its tasks from the scheduler after a reconnect", () => {
  const client = new LastingClient();
  const names = ["finished", "running", "lost", "failed", "cancelled", "released", "unacked"] as const;
  const [finished, running, lost, failed, cancelled, released, unacked] = names.map((key) => {
    const state = client.submit(INC, key);
    client.flush();
    return state;
  }) as unknown as Record<number, KeyState> & Iterable<KeyState>;
  const result = new Uint8Array([1]);
  const inMemory = (key: string) =>
    ({ op: "key-in-memory", key: key as Key, workers: [WORKER], result }) as const;
  client.do({ op: "heard", number: 6 }, inMemory("finished"), inMemory("lost"));
  client.interrupt();
  client.release(released as KeyState);
  client.resume(6);
  const wanted = (status: "pending" | "finished" | "error", ...keys: string[]) =>
    ({ op: "still-wanted", status, keys: keys as Key[] }) as const;
  const { ended } = client.do(
    wanted("finished", "finished"),
    wanted("pending", "running", "lost"),
    wanted("error", "failed", "released"),
    { op: "resumed" },
  );
  assertEquals(
    [finished, running, lost, failed, cancelled, unacked].map((state) => state?.status),
    ["finished", "pending", "pending", "pending", "cancelled", "pending"],
  );
  assertEquals(finished?.result, result, "what is known stays known");
  assertEquals(ended, [cancelled as KeyState]);
  assertEquals(cancelled?.reason, "it was cancelled while the client was disconnected from the scheduler");
  assertEquals(client.flush(), [{ op: "report-key", key: "failed" as Key }]);
});

Deno.test("ClientState cancels its keys when the connection to Dask's scheduler breaks, and starts over", () => {
  const client = new LastingClient(false);
  const state = client.submit(INC, "a");
  client.flush();
  assertEquals(client.do({ op: "interrupt", keeps: false, reason: "it broke" }).ended, [state]);
  assertEquals([state.status, state.reason], ["cancelled", "it broke"]);
  const again = client.submit(INC, "a");
  const { messages: [graph] } = client.do({ op: "resume", acked: 0 }, { op: "flush" });
  assertEquals(graph?.op === "update-graph" && graph.functions, [[INC.hash, INC.body]]);
  assertEquals(again.status, "pending");
});

Deno.test("ClientState cancels everything if reconnecting fails", () => {
  const client = new LastingClient();
  const state = client.submit(INC, "a");
  client.flush();
  client.interrupt();
  const late = client.submit(INC, "b");
  assertEquals(client.do({ op: "disconnect", reason: "it is gone" }).ended, [state, late]);
  assertEquals(client.flush(), []);
});

Deno.test("ClientState cancels a task of the last acknowledged message that the scheduler does not list", () => {
  const client = new LastingClient();
  const state = client.submit(INC, "a");
  client.flush();
  client.interrupt();
  assertEquals(client.resume(1), []);
  assertEquals(client.do({ op: "resumed" }).ended, [state]);
});

Deno.test("ClientState trusts the reports of a scheduler without acknowledgements, also after a reconnect", () => {
  const state = new ClientState({
    client: "c" as ClientId,
    heartbeat: HEARTBEAT,
    now: 0,
    sendsAcks: false,
  });
  const key = "theirs" as Key;
  state.handle([{ op: "interrupt", keeps: false, reason: "it broke" }, { op: "resume", acked: 0 }], 0);
  const { wanted } = state.handle([{ op: "desire", key }, { op: "flush" }], 0);
  state.handle([{ op: "key-in-memory", key }], 0);
  assertEquals(wanted?.status, "finished");
});
