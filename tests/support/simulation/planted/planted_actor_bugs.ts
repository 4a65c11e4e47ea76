/** Planted bugs in actor calls; see `planted_bugs.ts`. */

import { RemoteActor } from "../../../../client/actors.ts";
import { WORKER_OPERATIONS } from "../../../../protocol/messages/requests/worker_operations.ts";
import { ConnectionPool } from "../../../../comm/rpc/pool.ts";
import { Actors } from "../../../../worker/actors/actors.ts";

/** A bug that is there until it is disposed of. */
export interface PlantedActorBug {
  /** What it does. */
  readonly name: string;
  /** What the simulation says. */
  readonly sign: RegExp;
  /** Plants it. */
  plant(): Disposable;
}

/** Replaces a method until the result is disposed of. */
function replace<T extends object, Name extends keyof T>(owner: T, name: Name, method: T[Name]): Disposable {
  const before = owner[name];
  owner[name] = method;
  return { [Symbol.dispose]: () => void (owner[name] = before) };
}

/** The bugs. */
export const PLANTED_ACTOR_BUGS: readonly PlantedActorBug[] = [
  {
    name: "a worker runs each call of an actor twice",
    sign: /order/,
    plant: () => {
      const { call } = Actors.prototype;
      return replace(Actors.prototype, "call", async function* (this: Actors, ...given) {
        await Array.fromAsync(call.apply(this, given));
        yield* call.apply(this, given);
      });
    },
  },
  {
    name: "a client sends the second of two calls first",
    sign: /order/,
    plant: () => {
      const { call } = RemoteActor.prototype;
      const waiting = new WeakMap<RemoteActor, () => void>();
      return replace(RemoteActor.prototype, "call", function (this: RemoteActor, ...given) {
        const first = waiting.get(this);
        if (first !== undefined) {
          waiting.delete(this);
          const result = call.apply(this, given);
          first();
          return result;
        }
        return new Promise((resolve) => {
          const send = () => resolve(call.apply(this, given));
          waiting.set(this, send);
          queueMicrotask(() => {
            if (waiting.get(this) === send && waiting.delete(this)) send();
          });
        });
      });
    },
  },
  {
    name: "a client does not hear that the worker of an actor is lost",
    sign: /nothing has made progress|STALLED/,
    plant: () => {
      const { call } = ConnectionPool.prototype;
      return replace(
        ConnectionPool.prototype,
        "call",
        function (this: ConnectionPool, ...given) {
          const answer = call.apply(this, given as Parameters<typeof call>);
          if (given[1] as unknown !== WORKER_OPERATIONS.actor_execute) return answer;
          return answer.catch(() => new Promise(() => {}));
        } as typeof call,
      );
    },
  },
  {
    name: "a call of a lost actor fails without its name",
    sign: /failed with/,
    plant: () => {
      const { call } = RemoteActor.prototype;
      return replace(RemoteActor.prototype, "call", function (this: RemoteActor, ...given) {
        return call.apply(this, given).catch((cause) => {
          throw new Error("It is gone", { cause });
        });
      });
    },
  },
];
