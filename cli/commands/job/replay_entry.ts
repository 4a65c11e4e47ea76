/**
 * The process of `dask job replay`: reads a kept task from stdin, calls its function, and prints the result
 * or the error.
 */

import { inspect } from "node:util";
import { relocate, withLocalLines } from "../../../client/functions/program/local_source.ts";
import { printableLines } from "../../../internal/escape_for_display.ts";
import { replayCall } from "../../../launcher/replay.ts";
import { type NestedValues, payloadOf } from "../../../protocol/messages/functions/input_preview.ts";
import type { KeptTask } from "../../../protocol/messages/requests/kept_calls.ts";
import { decodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import { errorText } from "../../../protocol/values/errors/error_text.ts";
import { errorInfo } from "../../../protocol/values/errors/remote_error.ts";
import { cleanStack } from "../../../worker/executor/guest/functions/stack_positions.ts";
import { NOT_DOWNLOADED } from "../../../worker/executor/guest/modules/import_errors.ts";

/** Matches Deno's advice after a missing permission, whose flag this command does not have. */
const ADVICE = /run again with the --allow-(\w+) flag/g;
const NO_DOWNLOADS = "A replay downloads nothing by default: run again with --task-permissions import";

const sent = decodeMsgpack(await new Response(Deno.stdin.readable).bytes()) as
  & Omit<KeptTask, keyof NestedValues>
  & NestedValues
  & { readonly mayDownload: boolean };
const args = sent.args instanceof Uint8Array ? sent.args : payloadOf(sent.args);
const call = { ...sent, args, inputs: sent.inputs.map(payloadOf) };
// The function is searched for in this module and its imports.
Object.defineProperty(Deno, "mainModule", { value: sent.main });

try {
  const result = await replayCall(call, {
    relocate,
    hasProgramModules: false,
    signal: new AbortController().signal,
    refusal: ({ key, reason }) => new Error(`Cannot replay task "${key}": ${reason}`),
  });
  // deno-lint-ignore no-console -- the task's own output goes there too
  console.log(printableLines(inspect(result, { depth: 4 })));
  Deno.exit(0); // also if the task has left a timer
} catch (error) {
  const text = errorText(errorInfo(error, (stack) => withLocalLines(cleanStack(stack))))
    .replace(ADVICE, "run again with --task-permissions $1");
  const needsDownload = !sent.mayDownload &&
    (text.includes(NOT_DOWNLOADED) || text.includes("--cached-only"));
  // deno-lint-ignore no-console
  console.error(printableLines(needsDownload ? `${text}\n\n${NO_DOWNLOADS}` : text));
  Deno.exit(1);
}
