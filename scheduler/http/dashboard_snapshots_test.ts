import { assertEquals } from "@std/assert";
import { systemClock } from "../../internal/async/clock.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { DashboardSnapshots } from "./dashboard_snapshots.ts";

/** Starts the dashboard snapshots of a fake scheduler, whose time passes only in `pass`. */
function start({ moment = "", present = "" } = {}) {
  const asked = { picture: 0, cluster_summary: 0 };
  let now = 0;
  let asleep = Promise.withResolvers<() => void>();
  const { signal } = new AbortController();
  const snapshots = new DashboardSnapshots({
    clock: { ...systemClock, now: () => now, sleep: () => new Promise((wake) => asleep.resolve(wake)) },
    closing: signal,
    identity: () => ({ id: "S", address: "tls://s:1" as Address, started: 0 }),
    request: ({ op }) => {
      asked[op as keyof typeof asked]++;
      return Promise.resolve(op === "picture" ? moment : present);
    },
  });
  const pass = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      const wake = await asleep.promise;
      asleep = Promise.withResolvers();
      now += 1000;
      wake();
    }
    await asleep.promise;
  };
  const read = async (position: string) => {
    const updates = await snapshots.after(position, signal);
    const names = Array.from(updates.events.matchAll(/^event: (\w+)$/gm), ([, name]) => name);
    return [updates.position, names.join(" ")] as const;
  };
  return { asked, pass, read };
}

Deno.test("The dashboard takes one snapshot per second for all viewers", async () => {
  const { asked, pass, read } = start();
  const all = await Promise.all(Array.from({ length: 10 }, () => read("")));
  assertEquals(all, all.map(() => ["S@0/1", "scheduler moment present"]));
  const next = read("S@0/1");
  await pass(1);
  assertEquals([await next, asked], [["S@0/2", "moment present"], { picture: 2, cluster_summary: 2 }]);
  for (const foreign of ["T@0/1", "S@9/1", "S@0/3", "S@0/x"]) {
    assertEquals(await read(foreign), ["S@0/2", "scheduler moment moment present"]);
  }
});

Deno.test("The dashboard keeps five minutes of samples without a viewer, up to a size limit", async () => {
  for (const [moment, kept] of [["", 301], ["x".repeat(39_900), 100]] as const) {
    const { asked, pass, read } = start({ moment });
    await pass(400);
    assertEquals(asked.cluster_summary, 0);
    assertEquals(await read(""), ["S@0/401", `scheduler ${"moment ".repeat(kept)}present`]);
  }
});

Deno.test("The dashboard sends large tables less often, but at once to a new viewer", async () => {
  const { asked, pass, read } = start({ present: "x".repeat(60_000) }); // 2.4 s of a viewer's bandwidth
  await read("");
  const seen = [];
  for (let second = 1; second < 6; second++) {
    await pass(1);
    seen.push((await read(`S@0/${second}`))[1]);
  }
  assertEquals(seen, ["moment", "moment", "moment present", "moment", "moment"]);
  assertEquals(await read(""), ["S@0/6", `scheduler ${"moment ".repeat(6)}present`]);
  assertEquals(asked.cluster_summary, 2);
});
