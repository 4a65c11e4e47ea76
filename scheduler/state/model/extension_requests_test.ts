import { assert, assertEquals, assertThrows } from "@std/assert";
import { AssertionError } from "../../../internal/assert.ts";
import type { CoordinationRequest } from "../../../protocol/messages/requests/coordination.ts";
import type { Answer } from "./effects.ts";
import type { Extension, RequestHandlers } from "./extension.ts";
import { LATER, OpenRequests, RequestError } from "./extension_requests.ts";
import { SchedulerState } from "../scheduler_state.ts";

/** Answers requests about events, each in another way. */
class Clerk implements Extension {
  readonly requests: RequestHandlers = {
    "event_is_set": (_m, { name }) => name === "x",
    "event_set": () => {
      throw new RequestError("ValueError", "it is locked");
    },
    "event_clear": () => {
      throw new TypeError("a mistake");
    },
    "event_wait": (m, { name, timeout }, ask) => {
      m.requests.add(ask, m.now + (timeout ?? Infinity), () => {
        if (name === "x") return false;
        throw name === "y" ? new RequestError("TimeoutError", "too late") : new TypeError("a mistake");
      });
      return LATER;
    },
  };
}

/** A scheduler with a clerk. */
class Desk {
  readonly state = new SchedulerState({ validate: true }, [new Clerk()]);

  /** Returns the answers to a request, and when the scheduler wants to be ticked. */
  ask(ask: number, request: object, now: number): [answers: unknown, deadline: number | null] {
    return this.#handle({ op: "request", ask, request: request as CoordinationRequest }, now);
  }

  forget(ask: number, now: number): [answers: unknown, deadline: number | null] {
    return this.#handle({ op: "forget", ask }, now);
  }

  tick(now: number): [answers: unknown, deadline: number | null] {
    return this.#handle({ op: "tick" }, now);
  }

  #handle(stimulus: Parameters<SchedulerState["handle"]>[0][number], now: number): [unknown, number | null] {
    const { answers, nextDeadline } = this.state.handle([stimulus], now);
    return [answers, nextDeadline];
  }
}

const reply = (value: unknown): Answer => ({ op: "request", reply: value });
const error = (name: string, message: string): Answer => ({ op: "request", error: { name, message } });

Deno.test("A request is answered by the extension that handles it, with a value or an error", () => {
  const desk = new Desk();
  assertEquals(desk.ask(5, { op: "event_is_set", name: "x" }, 1), [[[5, reply(true)]], null]);
  assertEquals(desk.ask(6, { op: "event_is_set", name: "y" }, 2), [[[6, reply(false)]], null]);
  assertEquals(desk.ask(7, { op: "event_set", name: "x" }, 3), [
    [[7, error("ValueError", "it is locked")]],
    null,
  ]);
  assertEquals(desk.ask(8, { op: "queue_qsize", name: "x" }, 4), [
    [[8, error("RuntimeError", `No extension of this scheduler answers "queue_qsize"`)]],
    null,
  ]);
  assertThrows(() => desk.ask(9, { op: "event_clear", name: "x" }, 5), TypeError, "a mistake");
});

Deno.test("A waiting request is answered at its timeout, unless the caller has stopped waiting", () => {
  const desk = new Desk();
  const wait = (name: string, timeout: number | null) => ({ op: "event_wait", name, timeout });
  assertEquals(desk.ask(1, wait("x", 20), 100), [[], 120]);
  assertEquals(desk.ask(2, wait("y", 10), 100), [[], 110]);
  assertEquals(desk.ask(3, wait("x", 10), 100), [[], 110]);
  assertEquals(desk.ask(4, wait("x", null), 100), [[], 110]);
  assertEquals(desk.forget(3, 101), [[], 110]);
  assertEquals(desk.tick(109.9), [[], 110]);
  assertEquals(desk.tick(110), [[[2, error("TimeoutError", "too late")]], 120]);
  assertEquals(desk.tick(120), [[[1, reply(false)]], null]);
  assertEquals(desk.forget(4, 121), [[], null]);
  assertEquals(desk.forget(4, 122), [[], null]);
  assertEquals(desk.ask(5, wait("z", 1), 130), [[], 131]);
  assertThrows(() => desk.tick(131), TypeError, "a mistake");
});

Deno.test("Forgetting a request swallows its RequestError, but no other exception", () => {
  const desk = new Desk();
  for (const [ask, name] of ["y", "z"].entries()) desk.ask(ask, { op: "event_wait", name, timeout: 9 }, 1);
  assertEquals(desk.forget(0, 2), [[], 10]);
  assertThrows(() => desk.forget(1, 2), TypeError, "a mistake");
});

Deno.test("OpenRequests yields expired requests, and reports the next deadline", () => {
  const open = new OpenRequests();
  const due = (now: number): unknown[] => Array.from(open.takeDue(now), ([ask, giveUp]) => [ask, giveUp()]);
  const seen = (): number[] => [open.size, open.deadline];
  assertEquals([seen(), due(1e12)], [[0, Infinity], []]);
  for (const [ask, deadline] of [20, 10, Infinity, 30].entries()) open.add(ask, deadline, () => `no ${ask}`);
  assertEquals([seen(), due(9.9), due(10)], [[4, 10], [], [[1, "no 1"]]]);
  assertEquals(seen(), [3, 20]);
  open.setBack(5);
  assertEquals([seen(), due(14.9), due(15)], [[3, 15], [], [[0, "no 0"]]]);
  open.end(3);
  assertEquals([seen(), due(25), seen()], [[2 - 1, 25], [], [1, Infinity]]);
  assertThrows(() => open.add(2, 1, () => 0), AssertionError, "Two waiting requests have the id 2");
});

Deno.test("OpenRequests finds expired requests without scanning all others", () => {
  const count = 300_000; // it takes many minutes with such looks
  const open = new OpenRequests();
  for (let ask = 0; ask < count; ask++) open.add(ask, count - ask, () => null);
  for (let now = 1; now <= count; now++) {
    const [due, ...more] = open.takeDue(now);
    assert(due?.[0] === count - now && more.length === 0);
  }
});
