/**
 * Finds the memory and CPU limits of this process's Linux control groups, in cgroup v1 and v2. A limit on any
 * ancestor group applies too. Deno opens `/proc` and `/sys` only under `--allow-all`; without it, no limit is
 * found here, and only those that Deno itself reports apply.
 */

/** The limits of a process; `Infinity` where there is none. */
export interface CgroupLimits {
  /** Bytes of memory above which the kernel throttles or kills the process. */
  readonly memoryBytes: number;
  /** The CPU quota in cores, rounded up. */
  readonly cores: number;
}

const ROOT = "/sys/fs/cgroup";

/**
 * Returns the strictest limits of the process's groups and their ancestors.
 *
 * @param read Returns the text of a file, or an empty string if it can't be read.
 */
export function cgroupLimits(read: (path: string) => string = readIfAllowed): CgroupLimits {
  const memory: number[] = [];
  const cores: number[] = [];
  for (
    const [, controllers = "", group = ""] of read("/proc/self/cgroup").matchAll(/^\d+:([^:\n]*):(.*)$/gm)
  ) {
    const names = controllers.split(",");
    const number = (folder: string, name: string) => Number(read(`${folder}/${name}`));
    for (const folder of controllers === "" ? foldersOf(ROOT, group) : []) {
      memory.push(number(folder, "memory.max"), number(folder, "memory.high"));
      const [quota, period] = read(`${folder}/cpu.max`).split(" ");
      cores.push(Number(quota) / Number(period));
    }
    for (const folder of names.includes("memory") ? foldersOf(`${ROOT}/memory`, group) : []) {
      memory.push(number(folder, "memory.limit_in_bytes"), number(folder, "memory.soft_limit_in_bytes"));
    }
    for (const folder of names.includes("cpu") ? foldersOf(`${ROOT}/cpu`, group) : []) {
      cores.push(number(folder, "cpu.cfs_quota_us") / number(folder, "cpu.cfs_period_us"));
    }
  }
  return { memoryBytes: strictest(memory), cores: Math.ceil(strictest(cores)) };
}

/**
 * Returns the folders of a group and of its ancestors. A container without a cgroup namespace sees the host's
 * path of its group, but has the group itself mounted at `mount`; the other folders then don't exist.
 */
function foldersOf(mount: string, group: string): string[] {
  const names = group.split("/").filter((name) => name !== "");
  if (names.includes("..")) return []; // the group is outside of this namespace's mount
  return [mount, ...names.map((_, at) => [mount, ...names.slice(0, at + 1)].join("/"))];
}

/** "No limit" is written as `max`, as -1, or as a number near 2^63. A missing file gives 0 or NaN. */
function strictest(limits: readonly number[]): number {
  return Math.min(...limits.filter((limit) => limit > 0 && limit <= Number.MAX_SAFE_INTEGER));
}

function readIfAllowed(path: string): string {
  if (Deno.permissions.querySync({ name: "read", path }).state !== "granted") return ""; // never prompt
  try {
    return Deno.readTextFileSync(path);
  } catch {
    return ""; // not Linux, no such group, or no `--allow-all`
  }
}

/** Returns the number of cores that this process can keep busy. */
export function coreCount(): number {
  return Math.min(navigator.hardwareConcurrency, cgroupLimits().cores);
}
