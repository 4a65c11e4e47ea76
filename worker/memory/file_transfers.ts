/**
 * Streams results in parts from one worker's files to another's, a slice at a time, ahead of the reply to
 * `get_data` (`docs/internals/wire.md`, "Results in files"). Neither end holds more than a few slices in
 * memory.
 */

import { crc32 } from "node:zlib";
import type { Comm } from "../../comm/core/comm.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import type { OnPart } from "../../comm/rpc/send_recv.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import { sum } from "../../internal/sum.ts";
import { sharedMemory } from "../../internal/v8/shared_memory.ts";
import { BIG_FRAME_BYTES } from "../../protocol/framing/frames.ts";
import type { GetData, GetDataReply } from "../../protocol/messages/requests/data_transfer.ts";
import type { FieldsOf } from "../../protocol/messages/types/operation_table.ts";
import {
  type FileStart,
  GET_DATA_OF_PEER,
  type StreamedPart,
} from "../../protocol/messages/requests/streamed_files.ts";
import { type Address, type Key, MessageError } from "../../protocol/messages/types/field_validators.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { FileFrame, FilePayload } from "../../runtime/memory/file_frames.ts";
import { processLedger } from "../../runtime/memory/ledger.ts";
import { detachedHeader } from "./copy_from_message.ts";
import { type Spilled, writeAll } from "./spill_folder.ts";
import type { DiskStore } from "./store.ts";

/** Requests results from another worker. Those that it streams go to `onPart`, and are not in the reply. */
export function getDataOfPeer(
  pool: Pick<ConnectionPool, "call">,
  worker: Address,
  request: FieldsOf<GetData>,
  signal: AbortSignal,
  onPart: OnPart<StreamedPart>,
): Promise<GetDataReply> {
  const take = onPart as OnPart<GetDataReply | StreamedPart>;
  return pool.call(worker, GET_DATA_OF_PEER, request, signal, undefined, take) as Promise<GetDataReply>;
}

/** Sends a result. If it turns out to be unreadable, it stays incomplete, and the store checks it. */
export async function sendFiles(comm: Comm, store: DiskStore, key: Key, value: Spilled): Promise<void> {
  const frames = value.frames.map(({ byteLength, crc }) => [byteLength, crc] as const);
  await comm.write({ status: "file", key, header: value.header, frames } satisfies StreamedPart);
  const slices = value.slices();
  for (;;) {
    const next = await slices.next().catch(() => undefined);
    if (next === undefined) return void await store.verify([[key, value]]);
    if (next.done === true) return;
    await comm.write({ status: "slice", bytes: next.value } satisfies StreamedPart);
  }
}

/** Stores the bytes of a frame that begin at `at`. */
type Write = (bytes: Uint8Array, at: number) => void | Promise<void>;

/** A result of which some bytes are still to come. */
interface Incomplete {
  readonly start: FileStart;
  /** Whether its frames go to files. */
  readonly hasRoom: boolean;
  readonly frames: (Uint8Array | FileFrame)[];
  /** The last of `frames`, while it is being filled. */
  filling?: { readonly write: Write; at: number; crc: number } | undefined;
}

/**
 * Receives the streamed results of one transfer. Each part gets a file of its own, which a task can read in
 * place; or memory, if the store has no room on disk. Disposing deletes the files that were not adopted.
 */
export class IncomingFiles implements Disposable {
  /** The results that have arrived whole. */
  readonly results: Map<Key, Serialized | FilePayload> = new StringMap();
  /** Whether the transfer has failed at this worker's disk. The next one will use memory. */
  hasDiskFailed = false;
  readonly #store: DiskStore | undefined;
  readonly #asked: readonly Key[];
  readonly #paths = new Set<string>();
  /** Bytes of the results that go to files. */
  #reserved = 0;
  #current: Incomplete | undefined;
  #file: Disposable | undefined;

  constructor(store: DiskStore | undefined, asked: readonly Key[]) {
    this.#store = store;
    this.#asked = asked;
  }

  /**
   * Takes the next part of the stream.
   *
   * @throws {MessageError} If it does not match what the peer has announced.
   */
  async take(part: StreamedPart): Promise<void> {
    if (part.status === "file") this.#begin(part);
    else await this.#append(part.bytes);
    await this.#advance();
  }

  #begin(start: FileStart): void {
    if (!this.#asked.includes(start.key)) {
      throw new MessageError("A peer sent a result that was not asked for");
    }
    const nbytes = sum(start.frames, ([length]) => length);
    const hasRoom = this.#store?.hasRoom(this.#reserved + nbytes) === true;
    if (hasRoom) this.#reserved += nbytes;
    this.#closeFile();
    this.#current = { start, hasRoom, frames: [] };
  }

  async #append(bytes: Uint8Array): Promise<void> {
    const { filling, frames = [] } = this.#current ?? {};
    if (filling === undefined || filling.at + bytes.length > (frames.at(-1)?.byteLength ?? 0)) {
      throw new MessageError("A peer sent more bytes of a result than it had announced");
    }
    await filling.write(bytes, filling.at);
    if (bytes.length > 0) filling.crc = crc32(bytes, filling.crc);
    filling.at += bytes.length;
    processLedger.noteDropped(bytes.length); // a large message is in shared memory, which V8 is slow to free
  }

  /** Checks each frame that is full, and starts the next. */
  async #advance(): Promise<void> {
    const current = this.#current as Incomplete;
    const { start: { key, header, frames: announced }, frames } = current;
    while (current.filling === undefined || current.filling.at === frames.at(-1)?.byteLength) {
      if (current.filling !== undefined && current.filling.crc !== announced[frames.length - 1]?.[1]) {
        throw new MessageError(`The checksum of the result "${key}" that a peer sent does not match`);
      }
      this.#closeFile();
      const next = announced[frames.length];
      if (next === undefined) {
        const own = detachedHeader(header);
        const result = current.hasRoom
          ? new FilePayload(own, frames as FileFrame[])
          : new Serialized(own, frames as Uint8Array[]);
        this.results.set(key, result);
        return void (this.#current = undefined);
      }
      const write = current.hasRoom ? await this.#newFile(frames, ...next) : newMemory(frames, next[0]);
      current.filling = { write, at: 0, crc: 0 };
    }
  }

  async #newFile(frames: Incomplete["frames"], byteLength: number, crc: number): Promise<Write> {
    const { path, handle } = await this.#onDisk(({ folder }) => folder.create());
    this.#paths.add(path);
    this.#file = handle;
    frames.push(new FileFrame({ path }, { offset: 0, byteLength, crc }));
    return (bytes) => this.#onDisk(() => writeAll(handle, bytes));
  }

  /** Moves a result that has arrived into the store. Returns false if that fails. */
  adopt(key: Key, files: FilePayload): boolean {
    const store = this.#store as DiskStore;
    try {
      store.adopt(key, files);
    } catch (error) {
      store.noteWriteError(error);
      return false;
    }
    for (const { file } of files.frames) this.#paths.delete(file.path);
    return true;
  }

  async #onDisk<T>(act: (store: DiskStore) => T | Promise<T>): Promise<T> {
    try {
      return await act(this.#store as DiskStore);
    } catch (error) {
      this.hasDiskFailed = true;
      this.#store?.noteWriteError(error);
      throw error;
    }
  }

  #closeFile(): void {
    this.#file?.[Symbol.dispose]();
    this.#file = undefined;
  }

  [Symbol.dispose](): void {
    this.#closeFile();
    for (const path of this.#paths) this.#store?.folder.discard(path);
    this.#paths.clear();
  }
}

function newMemory(frames: Incomplete["frames"], byteLength: number): Write {
  const frame = byteLength >= BIG_FRAME_BYTES ? sharedMemory(byteLength) : new Uint8Array(byteLength);
  frames.push(frame);
  return (bytes, at) => frame.set(bytes, at);
}
