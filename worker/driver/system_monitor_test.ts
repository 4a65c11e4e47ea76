import { assertEquals } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import type { Clock } from "../../internal/async/clock.ts";
import {
  type Counters,
  diskCounters,
  monitorSettings,
  networkCounters,
  SystemMonitor,
} from "./system_monitor.ts";

/** A clock that the test advances in steps. */
class SteppedClock implements Clock {
  #now = 0;
  #act = (): void => {};

  now = () => this.#now;
  time = () => this.#now / 1000;
  sleep = () => Promise.resolve();
  timer = () => () => {};

  every(_ms: number, act: () => void) {
    this.#act = act;
    return () => {};
  }

  step(ms: number): void {
    this.#now += ms;
    this.#act();
  }
}

Deno.test("SystemMonitor keeps the configured number of samples, and returns the new ones", () => {
  const clock = new SteppedClock();
  const settings = monitorSettings(
    new Config().with({ "distributed.admin.system-monitor": { interval: "1s", "log-length": 3 } }),
  );
  let [cpuSeconds, sum] = [0, 100];
  const counters = (): Counters => ({ "host_disk_io.read_bps": sum });
  using monitor = new SystemMonitor(clock, settings, () => ({ memory: 7, cpuSeconds }), counters);
  for (let second = 0; second < 4; second++) {
    [cpuSeconds, sum] = [cpuSeconds + 0.5, sum + 10 * second];
    clock.step(1000);
  }
  const { range_query, count } = monitor.info({ recent: false, start: 0 });
  assertEquals([count, range_query["cpu"], range_query["memory"]], [5, [50, 50, 50], [7, 7, 7]]);
  assertEquals(range_query["host_disk_io.read_bps"], [10, 20, 30]);
  assertEquals(monitor.info({ recent: false, start: 4 }).range_query["host_disk_io.read_bps"], [30]);
  assertEquals(monitor.info({ recent: false, start: 5 }).range_query["host_disk_io.read_bps"], []);
  assertEquals(monitor.info({ recent: true, start: 0 }).range_query["host_disk_io.read_bps"], 30);
  assertEquals(monitor.hostMetrics(), { host_disk_io: { read_bps: 30 } });
});

Deno.test("SystemMonitor continues when the host's counters become unreadable", () => {
  const clock = new SteppedClock();
  const counters = (): Counters => {
    if (clock.now() > 0) throw new Deno.errors.NotCapable("Requires all access");
    return { "host_net_io.read_bps": 1 };
  };
  const usage = () => ({ memory: 7, cpuSeconds: 0 });
  using monitor = new SystemMonitor(clock, monitorSettings(new Config()), usage, counters);
  clock.step(1000);
  assertEquals(monitor.info({ recent: true, start: 0 }).count, 2);
  assertEquals(monitor.hostMetrics(), { host_net_io: { read_bps: 0 } });
});

Deno.test("SystemMonitor samples disks and CPUs only if configured to", () => {
  const names = (disk: boolean, hostCpu: boolean) => {
    using monitor = new SystemMonitor(
      new SteppedClock(),
      { interval: 1000, logLength: 1, disk, hostCpu },
      () => ({ memory: 0, cpuSeconds: 0 }),
    );
    return Object.keys(monitor.hostMetrics()).filter((name) => name !== "host_net_io");
  };
  const disk = Deno.build.os === "linux" ? ["host_disk_io"] : [];
  assertEquals([names(false, false), names(true, false)], [[], disk]);
  assertEquals(names(true, true), [...disk, "host_cpu"]);
});

Deno.test("diskCounters and networkCounters add up disks without their partitions, and all interfaces", () => {
  const disks = `   8       0 sda 10 0 100 0 20 0 200 0 0 0 0
   8       1 sda1 10 0 100 0 20 0 200 0 0 0 0
 259       0 nvme0n1 1 0 1 0 1 0 2 0 0 0 0
 259       1 nvme0n1p1 1 0 1 0 1 0 2 0 0 0 0
`;
  assertEquals(diskCounters(disks), {
    "host_disk_io.read_bps": 101 * 512,
    "host_disk_io.write_bps": 202 * 512,
  });
  const network = `Inter-|   Receive                        |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets
    lo: 5 1 0 0 0 0 0 0 6 1 0 0 0 0 0 0
  eth0:1000 1 0 0 0 0 0 0 2000 1 0 0 0 0 0 0
`;
  assertEquals(networkCounters(network), { "host_net_io.read_bps": 1005, "host_net_io.write_bps": 2006 });
  assertEquals([diskCounters(""), networkCounters("")], [{}, {}]);
});
