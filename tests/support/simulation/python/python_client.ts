/** Emulates a Python client: neither end uses the extensions in `docs/internals/wire.md`. */

import { isRecord } from "../../../../protocol/messages/types/field_validators.ts";
import { isBatch } from "../../../../testing/world/trace_format.ts";
import { checkFields, readByPython, type StreamMessage } from "./python_emulation.ts";
import type { VirtualComm } from "../../../../testing/world/virtual_comm.ts";
import type { PeerEmulation } from "../../../../testing/world/simulated_process.ts";

/** Translates the messages that a Python client sends and receives. */
export class PythonClientEmulation implements PeerEmulation {
  onSend(_comm: VirtualComm, message: unknown): unknown {
    if (!isRecord(message) || message["op"] !== "register-client") return message;
    return { ...message, versions: { host: {}, packages: { distributed: "2026.8.0" } } };
  }

  onReceive(_comm: VirtualComm, message: unknown): unknown {
    if (!isBatch(message)) return readByPython(message);
    return (message as readonly StreamMessage[]).map((one) => {
      if (one.op === "stream-start") return { op: one.op, warning: one["warning"], error: one["error"] };
      checkFields("client", one);
      return one;
    });
  }
}
