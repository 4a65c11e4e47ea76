/** Planted bugs in the reconnection of clients; see `planted_bugs.ts`. */

import { ResendBuffer } from "../../../../client/state/resend_buffer.ts";
import type { ClientReport } from "../../../../protocol/messages/streams/scheduler_to_client.ts";
import type { PlantedBug } from "./planted_bugs.ts";
import { Parts } from "../setting.ts";

/** Clients do not say again what was lost. */
class Forgetful extends Parts {
  override plant(): Disposable {
    const { after } = ResendBuffer.prototype;
    ResendBuffer.prototype.after = () => [];
    return { [Symbol.dispose]: () => void (ResendBuffer.prototype.after = after) };
  }
}

/** A client that is back is not told what ended meanwhile. */
class Silent extends Parts {
  override toClient(message: ClientReport): readonly ClientReport[] {
    return message.op === "still-wanted" && message.status !== "pending"
      ? [{ ...message, status: "pending" }]
      : [message];
  }
}

/** Links of clients break often, and little else happens. */
const profile = { clientLosses: 1, churn: 0, pauses: 0, connectionFaults: 0, sharing: 0, pythonShare: 0 };

/** The bugs. */
export const PLANTED_BREAKS: readonly PlantedBug[] = [
  {
    name: "a client does not repeat what was lost with its link",
    seeds: 60,
    sign: /not come to an end|wants|keeps|unknown function|lost dependencies/,
    make: () => new Forgetful(),
    profile,
  },
  {
    name: "a client that is back does not hear of what ended meanwhile",
    seeds: 60,
    sign: /not come to an end/,
    make: () => new Silent(),
    profile,
  },
];
