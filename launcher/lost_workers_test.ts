import { assertEquals } from "@std/assert";
import { Config } from "../runtime/config/config.ts";
import { systemClock } from "../internal/async/clock.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import { endLostWorkers, lostWorkerTimeout } from "./lost_workers.ts";

Deno.test("endLostWorkers ends workers that the scheduler has not known for a while", async () => {
  const ended: string[] = [];
  const workerOf = (name: string, fields = {}) => ({
    name,
    isStarting: false,
    isLeaving: false,
    isRestarting: false,
    isFoundByName: false,
    noteListed: () => {},
    close: () => Promise.resolve(void ended.push(`${name} at ${now}`)),
    ...fields,
  });
  const managed = [
    workerOf("known"),
    workerOf("back"),
    workerOf("lost"),
    workerOf("starting", { isStarting: true }),
    workerOf("leaving", { isLeaving: true }),
    workerOf("replaced", { isRestarting: true }),
  ];
  let end = new AbortController();
  let now = 0;
  const clock = {
    ...systemClock,
    now: () => now,
    sleep: (milliseconds: number) => {
      now += milliseconds;
      if (now > 40_000) end.abort();
      return end.signal.aborted ? Promise.reject(end.signal.reason) : Promise.resolve();
    },
  };
  const workers = () => {
    if (now === 10_000) return Promise.reject(new Error("busy"));
    if (ended.length > 0) managed.splice(2, 1);
    const names = now < 15_000 ? ["known"] : ["known", "back"];
    return Promise.resolve(
      new Map(names.map((name) => [name, { address: "tcp://w:1" as Address, status: "running" as const }])),
    );
  };
  const noticed: number[] = [];
  await endLostWorkers(
    { clock, control: { workers }, managed: () => managed, onMissing: () => noticed.push(now) },
    lostWorkerTimeout(new Config()),
    end.signal,
  );
  assertEquals(ended, ["lost at 20000"]);
  assertEquals(noticed.filter((at) => at <= 20_000), [5000, 5000]);
  now = 0;
  end = new AbortController();
  const never = new Config().with({ "distributed.deploy.lost-worker-timeout": null });
  await endLostWorkers(
    { clock, control: { workers }, managed: () => managed },
    lostWorkerTimeout(never),
    end.signal,
  );
  assertEquals(ended.length, 1);
});
