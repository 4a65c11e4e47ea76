/**
 * Entry of a process whose tasks may not read everything. It runs `entry.ts` in a thread: in the main thread,
 * Deno asks no permission for an ES module that is required, nor for what that imports
 * (`docs/decisions/0138-sandboxed-tasks-run-in-a-thread.md`).
 *
 * @module
 */

import { once } from "node:events";
import { SHARE_ENV, Worker } from "node:worker_threads";
import { threadUrl } from "../../../internal/modules/import_module.ts";
import { giveUp, type StartPermissions } from "./start_permissions.ts";

const thread = new Worker(threadUrl(new URL("entry.ts", import.meta.url)), { env: SHARE_ENV });
thread.on("exit", Deno.exit);

const [[port], { becomeRelay }] = await Promise.all([once(thread, "message"), import("./relay.ts")]);
// Before the first task is read: Deno checks some imports of a thread by the permissions of its parent.
giveUp(JSON.parse(Deno.args[0] ?? "") as StartPermissions);
becomeRelay(port);
