/** Every error class in the published source is either exported, or never reaches user code. */

import { assertEquals } from "@std/assert";
import manifest from "../../deno.json" with { type: "json" };
import * as api from "../../mod.ts";
import * as security from "../../security/mod.ts";
import * as testing from "../../testing.ts";

const ROOT = new URL("../../", import.meta.url);
const EXPORTED: Readonly<Record<string, unknown>> = { ...api, ...security, ...testing };

/** Classes that no call of a program throws, as `file` or `file class`, by the reason. */
const INSIDE: Readonly<Record<string, readonly string[]>> = {
  "is caught, and at most the cause of an exported one": [
    "collections/formats/common/compression.ts DecompressionError",
    "collections/formats/parquet/thrift.ts IncompleteError",
    "collections/formats/common/writer.ts BadRowError",
    "collections/formats/json_columns.ts NeedsOtherType",
    "client/connection/reconnector.ts Unanswered",
    "comm/core/handshake.ts HandshakeError",
    "comm/core/handshake.ts SpeaksTlsError",
    "comm/core/handshake.ts ClosedBeforeHandshake",
    "comm/core/tcp_probe.ts NotAskedError",
    "comm/core/retry.ts NoAnswer",
    "comm/core/scheduler_search.ts Moved",
    "runtime/cache/entry_format.ts DamagedEntryError",
    "runtime/config/python_literal.ts NoLiteral",
    "protocol/framing/frames.ts FrameError",
    "protocol/msgpack/error.ts MsgpackError",
    "storage/requests.ts TransientError",
    "collections/table/tasks/analysis/analyse.ts RefusedMethod",
    "collections/table/tasks/statements/catalog.ts Unsplittable",
    "collections/table/tasks/statements/syntax.ts Refusal",
    "worker/executor/reschedule.ts InputsSkipped",
    "worker/registration/scheduler_connection.ts Restarted",
    "worker/registration/scheduler_stream.ts RelayOffered",
  ],
  "is matched by its code, which the manual lists": [
    "client/session/close_wait.ts ClosingInterrupted",
    "security/tls_errors.ts TlsRefusedError",
  ],
  "becomes an exit code or a status of HTTP": [
    "cli/flags/flags.ts UsageError",
    "comm/http/http1.ts BadRequest",
  ],
  "is sent, and arrives as a TaskError or an RpcError": [
    "collections/formats/common/reader.ts BadFileError",
    "protocol/messages/types/disk_full.ts DiskFullError",
    "protocol/messages/types/not_rerun.ts NotRerun",
    "runtime/plugins/plugin_set.ts RemovedEarly",
    "scheduler/state/model/errors.ts",
    "scheduler/state/model/extension_requests.ts RequestError",
    "storage/backend.ts",
    "collections/table/tasks/engine/session.ts QueryError",
    "worker/executor/guest/functions/function_load_error.ts FunctionLoadError",
    "worker/executor/guest/modules/package_checks.ts NotInstalledError",
    "worker/executor/processes/task_permission_error.ts",
    "worker/executor/processes/task_process.ts",
    "worker/executor/threads/executor_thread.ts ThreadEndedError",
  ],
  "tells of a bug in this package": [
    "internal/assert.ts AssertionError",
    "runtime/machine/story.ts InvalidTransition",
    "testing/world/world.ts SimulationFailure",
  ],
};

async function* sourcesIn(folder: string): AsyncGenerator<string> {
  for await (const { name, isDirectory } of Deno.readDir(new URL(folder, ROOT))) {
    if (isDirectory) yield* sourcesIn(`${folder}${name}/`);
    else if (/(?<!_test|_bench)\.ts$/.test(name)) yield folder + name;
  }
}

/** Returns the classes of the published folders that descend from an error. */
async function errorClasses(): Promise<{ file: string; name: string }[]> {
  const classes: { file: string; name: string; base: string }[] = [];
  for (
    const folder of manifest.publish.include.flatMap((glob) => /^(\w+\/)\*\*\/\*\.ts$/.exec(glob)?.[1] ?? [])
  ) {
    for await (const file of sourcesIn(folder)) {
      const text = await Deno.readTextFile(new URL(file, ROOT));
      for (const [, name = "", base = ""] of text.matchAll(/^[\w ]*class (\w+)(?:<.*>)?\s+extends (\w+)/gm)) {
        classes.push({ file, name, base });
      }
    }
  }
  const isError = (wanted: string): boolean =>
    /Error$|^DOMException$/.test(wanted) ||
    classes.some(({ name, base }) => name === wanted && isError(base));
  return classes.filter(({ base }) => isError(base));
}

Deno.test("Every error class that reaches user code extends DistributedError and is exported", async () => {
  const inside = new Set(Object.values(INSIDE).flat());
  const unused = new Set(inside);
  const wrong: string[] = [];
  for (const { file, name } of await errorClasses()) {
    const entry = [file, `${file} ${name}`].find((one) => inside.has(one));
    if (entry !== undefined) {
      unused.delete(entry);
      continue;
    }
    const found = (await import(new URL(file, ROOT).href))[name];
    const shown = EXPORTED[found?.name]; // a subclass may go by the name of its base
    if (typeof shown !== "function" || !(found === shown || found.prototype instanceof shown)) {
      wrong.push(`${name} of ${file} is not exported`);
    } else if (found !== api.DistributedError && !(found.prototype instanceof api.DistributedError)) {
      wrong.push(`${name} of ${file} is no DistributedError`);
    }
  }
  assertEquals(wrong, []);
  assertEquals([...unused], [], "these are gone, or were not found");
});
