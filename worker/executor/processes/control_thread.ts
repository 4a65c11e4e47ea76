/**
 * The control thread of a task process. It reads the worker's messages even while a task blocks the task
 * thread. So tasks can be withdrawn and stopped, and the process exits whenever its worker does.
 *
 * The thread must start without any permissions, which loading modules would need. So it imports nothing, and
 * gets its code as a string. If tasks have their own thread (`sandbox_entry.ts`), the main thread is the
 * relay.
 */

import { parentPort } from "node:worker_threads";
import { moduleUrl } from "../../../runtime/modules/import_module.ts";
import {
  FIRST_REQUEST,
  HAS_SIGNAL,
  SAMPLER_COMMAND,
  type Slots,
  SlotState,
  STOP,
  StopRequest,
  YIELD,
} from "../channel/slots.ts";
import { IpcKind, type IpcMessage, IpcReader, writeIpcMessage } from "./ipc_framing.ts";

/** The relay's start-up message from the task thread. */
export interface RelayStart extends Pick<Slots, "states" | "stops"> {
  readonly lock: Int32Array<SharedArrayBuffer>;
  /** Bytes of memory that the process may use; 0 for no limit. */
  readonly memoryBytes: number;
}

/** The constants that the relay uses. */
const PARTS = { IpcKind, SlotState, StopRequest, HAS_SIGNAL, FIRST_REQUEST, SAMPLER_COMMAND, STOP, YIELD };
/** Milliseconds between polls of the process's memory and CPU usage. */
const POLL_MS = 100;

type Parts = typeof PARTS & {
  readonly Reader: typeof IpcReader;
  readonly write: typeof writeIpcMessage;
  readonly pollMs: number;
};

/**
 * Starts the relay of this process. `take` gets `"reading"` once it is ready, and then messages for the task
 * loop.
 */
export function startRelay(start: RelayStart, take: (data: IpcMessage | "reading") => void): void {
  const port = parentPort === null ? newThread() : toMainThread();
  port.onmessage = ({ data }: MessageEvent<IpcMessage | "reading">) => take(data);
  port.postMessage(start);
}

/** Makes this thread the relay, for the port that {@linkcode startRelay} has sent it. */
export function becomeRelay(port: MessagePort): void {
  relay({ ...PARTS, Reader: IpcReader, write: writeIpcMessage, pollMs: POLL_MS }, port);
}

/** Opens a private channel to the main thread, as tasks can reach `parentPort`. */
function toMainThread(): MessagePort {
  const { port1, port2 } = new MessageChannel();
  parentPort?.postMessage(port2, [port2 as never]);
  return port1;
}

function newThread(): Worker {
  const parts = `{ ...${
    JSON.stringify(PARTS)
  }, Reader: ${IpcReader}, write: ${writeIpcMessage}, pollMs: ${POLL_MS} }`;
  const source = `(${relay})(${parts}, globalThis);`;
  return new Worker(moduleUrl(source), { type: "module" });
}

/** The relay's main function. It is sent as source, so it may use only its arguments and globals. */
function relay(
  parts: Parts,
  tasks: Pick<MessagePort, "postMessage" | "onmessage">,
): void {
  const { IpcKind, SlotState, StopRequest, HAS_SIGNAL, FIRST_REQUEST, SAMPLER_COMMAND, STOP, YIELD } = parts;
  const { Reader, write, pollMs } = parts;
  const { stdin, stdout, pid, memoryUsage } = Deno;
  // Sending SIGKILL to this process needs no permission, and no task can block it.
  const end = () => process.kill(pid, "SIGKILL");
  // Kill the process on any error, such as a write that fails because the worker has exited. The relay does
  // this itself, as the main thread may be blocked.
  addEventListener("error", end);

  const run = async ({ states, stops, lock, memoryBytes }: RelayStart) => {
    const send = (kind: number, numbers: readonly number[]) => {
      const body = new Float64Array(numbers);
      const head = new Float64Array([3, kind, 1, body.byteLength]);
      const pieces = [new Uint8Array(head.buffer), new Uint8Array([0x80]), new Uint8Array(body.buffer)];
      write((bytes) => stdout.writeSync(bytes), lock, pieces);
    };
    let [sentSeconds, sentBytes, sentBegun] = [0, 0, 0];
    setInterval(() => {
      const { rss } = memoryUsage();
      if (memoryBytes > 0 && rss > memoryBytes) {
        const slot = states.indexOf(SlotState.begun);
        send(IpcKind.tooLarge, [rss, slot === states.lastIndexOf(SlotState.begun) ? slot : -1]);
        end();
      }
      const { user, system } = process.cpuUsage();
      const seconds = (user + system) / 1e6;
      const begun = states.reduce((count, state) => count + Number(state === SlotState.begun), 0);
      // An idle process sends no reports.
      if (seconds < sentSeconds + 0.1 && Math.abs(rss - sentBytes) < 4e6 && begun === sentBegun) return;
      [sentSeconds, sentBytes, sentBegun] = [seconds, rss, begun];
      send(IpcKind.usage, [rss, seconds, begun]);
    }, pollMs);
    let reads = 0;
    const reader = new Reader(async (view, isLarge) => {
      // For large messages, prefer `readSync`, because `read` goes through another thread for each 64 KiB.
      // Every 64th read is still asynchronous, so that the usage timer can fire.
      const count = isLarge && ++reads % 64 !== 0 ? stdin.readSync(view) : await stdin.read(view);
      return count === null ? undefined : view.subarray(0, count);
    });
    tasks.postMessage("reading");
    for (;;) {
      const message = await reader.next();
      if (message === undefined) return end(); // the worker has exited, or closed stdin to stop this process
      const [first, ...buffers] = message.buffers;
      const numbers = [...new Float64Array(first ?? [])];
      if (message.kind === IpcKind.withdraw) {
        const [isLate, ...wanted] = numbers;
        const { queued, finished, withdrawn } = SlotState;
        const takeBack = (slot: number) => {
          const state = Atomics.compareExchange(states, slot, queued, withdrawn);
          return state === queued || (isLate === 1 && state === finished);
        };
        send(message.kind, wanted.filter(takeBack));
      } else if (message.kind === IpcKind.stop) {
        const [slot = -1, order = 0, count = 0] = numbers;
        // Same logic as `Slots.order`, but without `StopRequest.now`: after the grace period, the worker
        // kills the process instead.
        Atomics.store(stops, 1, count);
        const isDue = slot >= 0 && (Atomics.or(stops, FIRST_REQUEST + slot, order) & HAS_SIGNAL) === 0;
        if (isDue) Atomics.compareExchange(stops, 0, slot, STOP);
      } else if (message.kind === IpcKind.sampler) { // same logic as `Slots.commandSampler`
        Atomics.store(stops, SAMPLER_COMMAND, numbers[0] ?? 0);
        const runner = Atomics.load(stops, 0);
        if (runner >= 0) Atomics.compareExchange(stops, 0, runner, YIELD);
        Atomics.store(stops, 2, 1);
      } else {
        for (const slot of numbers) { // from here on, these tasks can be withdrawn
          Atomics.store(stops, FIRST_REQUEST + slot, StopRequest.none);
          Atomics.store(states, slot, SlotState.queued);
        }
        const { kind, text } = message;
        tasks.postMessage({ kind, text, buffers }, [text.buffer, ...buffers]);
      }
    }
  };

  tasks.onmessage = ({ data }: MessageEvent<RelayStart>) => {
    tasks.onmessage = null;
    run(data).catch(end);
  };
}
