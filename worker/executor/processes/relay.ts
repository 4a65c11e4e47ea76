/**
 * A thread beside the tasks of a process. It reads what the worker sends, also while a task runs that does
 * not return: so tasks can be taken back, and the process ends with its worker, however that ended.
 *
 * The thread must start without any permission, and a thread's modules need some. So it imports nothing: it
 * gets its code as text. Where tasks have a thread of their own (`sandbox_entry.ts`), the main thread is the
 * relay.
 *
 * @module
 */

import { parentPort } from "node:worker_threads";
import { moduleUrl } from "../../../internal/modules/import_module.ts";
import { SlotState } from "../channel/packing.ts";
import { FIRST_ORDER, PATIENT, type Slots, STOP, StopOrder } from "../channel/slots.ts";
import { type Parcel, ParcelKind, ParcelReader, writeParcel } from "./parcel.ts";

/** What the relay gets from the thread of tasks. */
export interface RelayStart extends Pick<Slots, "states" | "stops"> {
  /** See {@linkcode writeParcel}. */
  readonly lock: Int32Array<SharedArrayBuffer>;
  /** Bytes of memory that the process may use; 0 for no limit. */
  readonly memoryBytes: number;
}

/** What the relay uses. */
const PARTS = { ParcelKind, SlotState, StopOrder, PATIENT, FIRST_ORDER, STOP };
/** Milliseconds between two looks at what the process uses. */
const LOOK_MS = 100;

type Parts = typeof PARTS & {
  readonly Reader: typeof ParcelReader;
  readonly write: typeof writeParcel;
  readonly lookMs: number;
};

/** Starts the relay of this process. `take` gets `"reading"`, and then parcels for the task loop. */
export function startRelay(start: RelayStart, take: (data: Parcel | "reading") => void): void {
  const port = parentPort === null ? newThread() : toMainThread();
  port.onmessage = ({ data }: MessageEvent<Parcel | "reading">) => take(data);
  port.postMessage(start);
}

/** Makes this thread the relay, for the port that {@linkcode startRelay} has sent it. */
export function becomeRelay(port: MessagePort): void {
  relay({ ...PARTS, Reader: ParcelReader, write: writeParcel, lookMs: LOOK_MS }, port);
}

/** A channel of its own, as tasks can reach `parentPort`. */
function toMainThread(): MessagePort {
  const { port1, port2 } = new MessageChannel();
  parentPort?.postMessage(port2, [port2 as never]);
  return port1;
}

function newThread(): Worker {
  const parts = `{ ...${
    JSON.stringify(PARTS)
  }, Reader: ${ParcelReader}, write: ${writeParcel}, lookMs: ${LOOK_MS} }`;
  const source = `(${relay})(${parts}, globalThis);`;
  return new Worker(moduleUrl(source), { type: "module" });
}

/** The thread. It can use its arguments and globals, and nothing else of this module. */
function relay(
  { ParcelKind, SlotState, StopOrder, PATIENT, FIRST_ORDER, STOP, Reader, write, lookMs }: Parts,
  tasks: Pick<MessagePort, "postMessage" | "onmessage">,
): void {
  const { stdin, stdout, pid, memoryUsage } = Deno;
  // SIGKILL needs no permission for the own process, and no task can be in its way.
  const end = () => process.kill(pid, "SIGKILL");
  // Nobody reads what is written: the worker has ended. The main thread may never look at this error.
  addEventListener("error", end);

  const run = async ({ states, stops, lock, memoryBytes }: RelayStart) => {
    const send = (kind: number, numbers: readonly number[]) => {
      const body = new Float64Array(numbers);
      const head = new Float64Array([3, kind, 1, body.byteLength]);
      const pieces = [new Uint8Array(head.buffer), new Uint8Array([0x80]), new Uint8Array(body.buffer)];
      write((bytes) => stdout.writeSync(bytes), lock, pieces);
    };
    let [toldSeconds, toldBytes] = [0, 0];
    setInterval(() => {
      const { rss } = memoryUsage();
      if (memoryBytes > 0 && rss > memoryBytes) {
        const slot = states.indexOf(SlotState.begun);
        send(ParcelKind.tooLarge, [rss, slot === states.lastIndexOf(SlotState.begun) ? slot : -1]);
        end();
      }
      const { user, system } = process.cpuUsage();
      const seconds = (user + system) / 1e6;
      if (seconds < toldSeconds + 0.1 && Math.abs(rss - toldBytes) < 4e6) return; // an idle one says nothing
      [toldSeconds, toldBytes] = [seconds, rss];
      send(ParcelKind.usage, [rss, seconds]);
    }, lookMs);
    let reads = 0;
    const reader = new Reader(async (view, isLarge) => {
      // `read` goes through another thread, for each 64 KiB. But the timer needs a turn now and then.
      const count = isLarge && ++reads % 64 !== 0 ? stdin.readSync(view) : await stdin.read(view);
      return count === null ? undefined : view.subarray(0, count);
    });
    tasks.postMessage("reading");
    for (;;) {
      const parcel = await reader.next();
      if (parcel === undefined) return end(); // the worker has ended, or wants this process to end
      const [first, ...buffers] = parcel.buffers;
      const numbers = [...new Float64Array(first ?? [])];
      if (parcel.kind === ParcelKind.withdraw) {
        const [isLate, ...wanted] = numbers;
        const { queued, finished, withdrawn } = SlotState;
        const takeBack = (slot: number) => {
          const state = Atomics.compareExchange(states, slot, queued, withdrawn);
          return state === queued || (isLate === 1 && state === finished);
        };
        send(parcel.kind, wanted.filter(takeBack));
      } else if (parcel.kind === ParcelKind.stop) {
        const [slot = -1, order = 0, count = 0] = numbers;
        Atomics.store(stops, 1, count); // as `Slots` does it; a process is ended in place of `now`
        const isDue = slot >= 0 && (Atomics.or(stops, FIRST_ORDER + slot, order) & PATIENT) === 0;
        if (isDue) Atomics.compareExchange(stops, 0, slot, STOP);
      } else {
        for (const slot of numbers) { // from now on these can be taken back
          Atomics.store(stops, FIRST_ORDER + slot, StopOrder.none);
          Atomics.store(states, slot, SlotState.queued);
        }
        const { kind, text } = parcel;
        tasks.postMessage({ kind, text, buffers }, [text.buffer, ...buffers]);
      }
    }
  };

  tasks.onmessage = ({ data }: MessageEvent<RelayStart>) => {
    tasks.onmessage = null;
    run(data).catch(end);
  };
}
