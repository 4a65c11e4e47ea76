/**
 * The server by which a worker answers its peers.
 *
 * @module
 */

import { WORKER_OPERATIONS } from "../protocol/messages/requests/worker_operations.ts";
import { accessGuard } from "../comm/rpc/guard.ts";
import { type Handlers, serve } from "../comm/rpc/handlers.ts";
import { Server } from "../comm/rpc/server.ts";
import type { Made } from "./driver/parts.ts";

/** Returns a server that does not listen yet. */
export function workerServer(
  { platform, settings, links }: Pick<Made, "platform" | "settings" | "links">,
  handlers: Handlers<typeof WORKER_OPERATIONS>,
): Server {
  return new Server({
    name: "Worker",
    platform,
    silenceTimeout: links.silenceTimeout,
    limits: settings.limits,
    takesChannels: true,
    operations: serve(WORKER_OPERATIONS, handlers),
    blockedHandlers: settings.blockedHandlers,
    access: accessGuard({ role: "worker", context: links.context }),
  });
}
