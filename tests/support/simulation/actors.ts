/**
 * Programs that call actors while workers die, freeze and are cut off. At each call an actor returns the
 * calls that it has seen, which are compared with those of one object called in order.
 */

import { ActorLostError, type Client } from "../../../mod.ts";
import { simulate, type SimulateOptions, type TestCluster } from "../../../testing.ts";
import { check } from "../../../testing/world/world.ts";

/** What an actor answers. */
interface Diary {
  /** Tells one object from another. */
  readonly life: number;
  /** Calls that it has had, by their numbers. */
  readonly seen: readonly number[];
}

/** Programs at once. */
const PROGRAMS = 2;
/** Calls of each, in batches that are sent without waiting for answers. */
const BATCHES = [1, 5, 3, 5, 1];
/** Times that an actor may be made again, if it may. */
const REMAKES = 10;

/** Runs seeds, each with other faults. Throws if one of them shows that something is wrong. */
export async function simulateActors(options: SimulateOptions): Promise<void> {
  await simulate(async (cluster) => {
    const programs = Array.from({ length: PROGRAMS }, async (_, i) => {
      const client = i === 0 ? cluster.client : await cluster.connectClient();
      await useActor(cluster, client, i % 2 === 0 ? 0 : REMAKES);
    });
    await Promise.all(programs);
  }, { nWorkers: 3, patience: "10m", faults: { every: "300ms" }, ...options });
}

async function useActor(cluster: TestCluster, client: Client, remakes: number): Promise<void> {
  const actor = await client.with({ retries: remakes }).actor(() => {
    const life = Math.random();
    const seen: number[] = [];
    return {
      note: (call: number): Diary => {
        seen.push(call);
        return { life, seen: [...seen] };
      },
    };
  }).catch((error) => {
    if (remakes > 0 || !(error instanceof ActorLostError)) throw error;
  });
  if (actor === undefined) return;
  using _release = actor;
  const answered: Diary[] = [];
  let isLost = false;
  let number = 0;
  for (const batch of BATCHES) {
    const calls = Array.from({ length: batch }, () => [++number, actor.note(number)] as const);
    const settled = await Promise.allSettled(calls.map(([, call]) => call));
    for (const [i, result] of settled.entries()) {
      const call = number - batch + i + 1;
      if (result.status === "fulfilled") {
        check(!isLost || remakes > 0, () => `Call ${call} was answered by an actor that was lost`);
        checkDiary(call, result.value, answered);
        answered.push(result.value);
      } else {
        const { reason } = result;
        check(reason instanceof ActorLostError, () => `Call ${call} failed with ${String(reason)}`);
        isLost = true;
      }
    }
    await cluster.advance(200 * Math.random());
  }
}

function checkDiary(call: number, { life, seen }: Diary, answered: readonly Diary[]): void {
  check(seen.at(-1) === call, () => `Call ${call} was answered by call ${seen.at(-1)}`);
  const inOrder = seen.every((one, i) => i === 0 || one > (seen[i - 1] ?? 0));
  check(inOrder, () => `The actor saw calls in the order ${seen.join(" ")}`);
  const known = answered.filter((one) => one.life === life).flatMap((one) => one.seen.at(-1) ?? []);
  const forgotten = known.find((one) => !seen.includes(one));
  check(forgotten === undefined, () => `The actor has forgotten call ${forgotten}`);
  const last = answered.at(-1);
  const isBack = last !== undefined && last.life !== life && known.length > 0;
  check(!isBack, () => `Call ${call} was answered by an object that another one had replaced`);
}
