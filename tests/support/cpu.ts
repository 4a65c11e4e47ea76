/**
 * Reads a process's CPU time from the operating system, because wall time is meaningless on a busy machine.
 */

/** Whether this system tells. */
export const CAN_SEE_CPU: boolean = Deno.build.os === "linux";

/** Ticks per second in `/proc`; the same on all systems that Deno runs on. */
const TICKS = 100;
/** Looks in a row that find no thread running. */
const LOOKS = 10;
const LOOK_MS = 20;

/** Fields of a `stat` file behind the name, which may have spaces in it. */
function fieldsOf(path: string): string[] {
  const text = Deno.readTextFileSync(path);
  return text.slice(text.lastIndexOf(")") + 2).split(" ");
}

/** Processor time that a process has used, in seconds. */
export function cpuSeconds(pid: number): number {
  const fields = fieldsOf(`/proc/${pid}/stat`);
  return (Number(fields[11]) + Number(fields[12])) / TICKS;
}

/** Returns the id of a process, and those of its children. */
export function family(pid: number): number[] {
  const lists = [...Deno.readDirSync(`/proc/${pid}/task`)].map(({ name }) => {
    try {
      return Deno.readTextFileSync(`/proc/${pid}/task/${name}/children`);
    } catch {
      return ""; // the thread has ended
    }
  });
  return [pid, ...lists.join(" ").split(" ").filter(Boolean).map(Number)];
}

/** Whether a thread of the process runs, or would if there were a core for it. */
function isBusy(pid: number): boolean {
  for (const { name } of Deno.readDirSync(`/proc/${pid}/task`)) {
    try {
      if (fieldsOf(`/proc/${pid}/task/${name}/stat`)[0] === "R") return true;
    } catch {
      // The thread has ended.
    }
  }
  return false;
}

/**
 * Resolves when no thread of the process runs for a while. Returns the seconds of processor time until then.
 */
export async function untilIdle(pid: number): Promise<number> {
  const before = cpuSeconds(pid);
  for (let looks = 0; looks < LOOKS; looks++) {
    if (isBusy(pid)) looks = -1;
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
  }
  return cpuSeconds(pid) - before;
}
