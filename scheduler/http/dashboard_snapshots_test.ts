import { assertEquals } from "@std/assert";
import { systemClock } from "../../internal/async/clock.ts";
import { DashboardSnapshots } from "./dashboard_snapshots.ts";

/** Returns the dashboard snapshots of a fake scheduler, and their clock. */
function start(present: unknown = {}) {
  const time = { now: 0, taken: 0, whole: 0 };
  const pictures = new DashboardSnapshots({
    clock: { ...systemClock, now: () => time.now },
    id: "S",
    request: (request) => {
      const isWhole = request.op === "picture" && request.isWhole;
      time.taken++;
      if (isWhole) time.whole++;
      const moment = { time: time.now / 1000, text: "x".repeat(300_000) };
      return Promise.resolve({ moment, present: isWhole ? present : null });
    },
  });
  const read = async (last: number) => {
    const news = await pictures.since(last);
    const names = news.events.map((event) => new TextDecoder().decode(event).split("\n")[0]?.slice(7) ?? "");
    return [news.last, names.join(" ")];
  };
  return { time, read };
}

Deno.test("The dashboard takes one snapshot per second for all viewers", async () => {
  const { time, read } = start();
  const all = await Promise.all(Array.from({ length: 10 }, () => read(0)));
  assertEquals(all, all.map(() => [1, "moment present"]));
  assertEquals(await read(1), [1, ""]);
  time.now = 1000;
  assertEquals([await read(1), time.taken], [[2, "moment present"], 2]);
});

Deno.test("The dashboard keeps the latest samples for later viewers, up to a size limit", async () => {
  const { time, read } = start();
  for (const second of [0, 1, 2]) {
    time.now = 1000 * second;
    await read(second);
  }
  assertEquals(await read(0), [3, "moment moment moment present"]);
  assertEquals(await read(2), [3, "moment present"]);
  for (let second = 3; second < 12; second++) {
    time.now = 1000 * second;
    await read(second);
  }
  assertEquals(await read(0), [12, "moment moment moment moment moment moment present"]);
  time.now = 500_000;
  assertEquals(await read(0), [13, "moment present"]);
});

Deno.test("The dashboard sends large tables less often, but at once to a new viewer", async () => {
  const { time, read } = start("x".repeat(60_000)); // 2.4 s of a viewer's bandwidth
  const seen = [];
  for (let second = 0; second < 6; second++) {
    time.now = 1000 * second;
    seen.push((await read(second))[1]);
  }
  assertEquals(seen, ["moment present", "moment", "moment", "moment present", "moment", "moment"]);
  assertEquals([time.taken, time.whole], [6, 2], "what nobody is told is not collected");
  assertEquals(await read(0), [6, "moment moment moment moment moment moment present"]);
});
