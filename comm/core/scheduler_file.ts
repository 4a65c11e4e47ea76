/** Reads the file that a scheduler writes (`--scheduler-file`). */

import { messageOf } from "../../internal/errors.ts";
import { files } from "../../internal/files.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";
import { type Address, isRecord } from "../../protocol/messages/types/field_validators.ts";
import { splitAddress } from "./address.ts";
import { AddressError } from "./errors.ts";

/** Explains why no address could be read from a scheduler file that the scheduler may still write. */
export interface Unwritten {
  /** Start of an error message, to which a duration such as "within 3 s" is appended. */
  readonly what: string;
  /** The underlying error of the JSON parser or the file system. */
  readonly cause?: unknown;
}

/**
 * Reads a scheduler file.
 *
 * @returns The address, or the reason why the file has none yet.
 * @throws {Deno.errors.NotCapable} If the read permission is missing; there is no prompt for it.
 * @throws {AddressError} If reading fails permanently, or the file is not a scheduler file.
 */
export async function readSchedulerFile(
  path: string,
  signal: AbortSignal | undefined,
): Promise<Address | Unwritten> {
  if (!runtime.may({ name: "read", path })) {
    throw runtime.notAllowed(`Cannot read scheduler file "${path}": add ${runtime.readFlag}=${path}`);
  }
  let text: string;
  try {
    text = await files.readText(path, signal);
  } catch (cause) {
    if (signal?.aborted === true) throw signal.reason;
    const fault = systemFaultOf(cause);
    if (fault === "absent") return { what: `There was no scheduler file "${path}"` };
    if (fault === "transient") return { what: `Scheduler file "${path}" could not be read`, cause };
    throw new AddressError(path, `Cannot read scheduler file "${path}": ${messageOf(cause)}`, { cause });
  }
  if (text.trim() === "") return { what: `There was nothing in scheduler file "${path}"` };
  let identity: unknown;
  try {
    identity = JSON.parse(text);
  } catch (cause) {
    return { what: `There was no complete JSON in scheduler file "${path}"`, cause };
  }
  return addressOf(path, identity);
}

function addressOf(path: string, identity: unknown): Address {
  const address = isRecord(identity) ? identity["address"] : undefined;
  if (typeof address !== "string") {
    throw new AddressError(path, `Cannot use scheduler file "${path}": there is no "address" in it`);
  }
  try {
    splitAddress(address, { strict: true });
  } catch (cause) {
    throw new AddressError(path, `Cannot use scheduler file "${path}": ${messageOf(cause)}`, { cause });
  }
  return address as Address;
}
