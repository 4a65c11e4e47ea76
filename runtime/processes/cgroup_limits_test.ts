import { assertEquals } from "@std/assert";
import { cgroupLimits } from "./cgroup_limits.ts";

/** Returns memory and cores for the content of `/proc/self/cgroup` and files below `/sys/fs/cgroup`. */
function limits(groups: string, files: Readonly<Record<string, string | number>>): [number, number] {
  const { memoryBytes, cores } = cgroupLimits((path) =>
    path === "/proc/self/cgroup" ? groups : `${files[path.replace("/sys/fs/cgroup/", "")] ?? ""}\n`
  );
  return [memoryBytes, cores];
}

Deno.test("cgroupLimits finds the strictest limits of cgroup v2, also on a parent and as memory.high", () => {
  const group = "0::/slurm/job:7/step\n";
  const own = { "slurm/job:7/step/memory.max": "max", "slurm/job:7/step/cpu.max": "max 100000" };
  assertEquals(limits(group, own), [Infinity, Infinity]);
  const parents = { ...own, "slurm/job:7/memory.max": 900, "slurm/memory.max": 2000 };
  assertEquals(limits(group, { ...parents, "slurm/cpu.max": "150000 100000" }), [900, 2]);
  assertEquals(limits(group, { ...parents, "slurm/job:7/step/memory.high": 700 }), [700, Infinity]);
  assertEquals(limits("0::/../other\n", { "memory.max": 900 }), [Infinity, Infinity]);
});

Deno.test("cgroupLimits finds the limits of cgroup v1, also where a container mounts only its own group", () => {
  const groups = "5:cpuset:/x\n4:memory:/docker/abc\n3:cpu,cpuacct:/docker/abc\n0::/\n";
  const none = {
    "memory/memory.limit_in_bytes": "9223372036854771712",
    "cpu/cpu.cfs_quota_us": -1,
    "cpu/cpu.cfs_period_us": 100_000,
  };
  assertEquals(limits(groups, none), [Infinity, Infinity]);
  assertEquals(limits(groups, { ...none, "memory/docker/memory.limit_in_bytes": 800 }), [800, Infinity]);
  const mounted = { ...none, "memory/memory.limit_in_bytes": 900, "cpu/cpu.cfs_quota_us": 50_000 };
  assertEquals(limits(groups, mounted), [900, 1]);
  assertEquals(limits("", mounted), [Infinity, Infinity]);
});
