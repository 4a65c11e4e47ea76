/**
 * Prepares the process of a detached job: gets the program from the worker, and makes it importable. Deno
 * preloads this module, and then runs the program as part of its main module, so that it ends and reports
 * errors as with `deno run`. Threads have no preloads, so in a sandbox's thread this module imports it.
 */

import { once } from "node:events";
import { parentPort } from "node:worker_threads";
import { decodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import { registerDetachedProgram } from "../../../runtime/detached_program.ts";
import type { UploadedProgram } from "../../../runtime/modules/uploaded_program.ts";
import type { ProxyMessage } from "../../executor/connection_proxy.ts";
import { hideStorage, hideWorkerGlobals } from "../../executor/guest/program_globals.ts";
import { ProxiedConnections } from "../../executor/guest/proxied_connections.ts";
import { type IpcMessage, recordOf } from "../../executor/processes/ipc_framing.ts";
import { encodeProxyMessage, proxyAnswerFrom } from "../../executor/processes/ipc_messages.ts";
import { revokeStartPermissions, type StartPermissions } from "../../executor/processes/start_permissions.ts";
import { Channel, type Invitation, LOOPBACK, type ProgramStart } from "./channel.ts";
import { holdLifeline } from "./lifeline.ts";
import { loadOwnModules, prepareMain, runInThread, uploadedFiles } from "./modules.ts";

/** Reads stdin to its end. The program and its children then find it empty. */
function readInvitation(): Invitation {
  const bytes = new Uint8Array(4096);
  let size = 0;
  for (let count; (count = Deno.stdin.readSync(bytes.subarray(size))) !== null;) size += count;
  return JSON.parse(new TextDecoder().decode(bytes.subarray(0, size))) as Invitation;
}

/** Serves the connections that the worker proxies. Like sockets, they keep the process alive while open. */
function proxyOver(channel: Channel, socket: Deno.TcpConn): ProxiedConnections {
  const open = new Set<number>();
  const track = (message: ProxyMessage) => {
    if (message.kind === "open") open.add(message.id);
    else if (message.kind === "end") open.delete(message.id);
    else return;
    if (open.size > 0) socket.ref();
    else socket.unref();
  };
  const connections = new ProxiedConnections((message) => {
    track(message);
    channel.send(encodeProxyMessage(message));
  });
  socket.unref();
  void (async () => {
    for (let given; (given = await channel.next()) !== undefined;) {
      const message = proxyAnswerFrom(given);
      track(message);
      connections.handle(message);
    }
  })();
  return connections;
}

const invitation = readInvitation();
await holdLifeline(invitation);
const socket = await Deno.connect({ hostname: LOOPBACK, port: invitation.port });
const channel = new Channel(socket);
channel.send([new TextEncoder().encode(invitation.tokens.messages)]);
const first = await channel.next() as IpcMessage; // if the worker is gone, the lifeline ends the process
const { args, env, ...services } = recordOf(first) as unknown as ProgramStart;
const program = decodeMsgpack(new Uint8Array(first.buffers[0] as ArrayBuffer)) as UploadedProgram;

// Set only now, because variables such as `DENO_V8_FLAGS` would have changed how Deno starts.
for (const [name, value] of Object.entries(env)) Deno.env.set(name, value);
await loadOwnModules(program);
revokeStartPermissions(JSON.parse(Deno.args[0] ?? "") as StartPermissions);
if (parentPort !== null) {
  parentPort.postMessage("loaded");
  await once(parentPort, "message");
  hideWorkerGlobals();
}
if (services.sandbox) hideStorage();

const connections = proxyOver(channel, socket);
registerDetachedProgram({ ...services, ...uploadedFiles(program), open: connections.open.bind(connections) });
await prepareMain(program, args);
if (parentPort !== null) await runInThread(program);
