// The names and rules of operations belong in the tables of protocol/messages/; comms and servers are
// generic.
import { assertEquals } from "@std/assert";
import ts from "typescript";
import { CLIENT_STREAM } from "../../protocol/messages/streams/client_to_scheduler.ts";
import { CLIENT_REPORTS } from "../../protocol/messages/streams/scheduler_to_client.ts";
import { NANNY_OPERATIONS } from "../../protocol/messages/requests/nanny_operations.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { WORKER_COMMANDS } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import { WORKER_STREAM } from "../../protocol/messages/streams/worker_to_scheduler.ts";

const NAMES: ReadonlySet<string> = new Set(
  [
    SCHEDULER_OPERATIONS,
    WORKER_OPERATIONS,
    NANNY_OPERATIONS,
    CLIENT_STREAM,
    CLIENT_REPORTS,
    WORKER_STREAM,
    WORKER_COMMANDS,
  ].flatMap((table) => Object.keys(table)),
);

/** Returns the string literals in a file's code, except those in types. */
function textsIn(path: string, source: string): string[] {
  const found: string[] = [];
  const walk = (node: ts.Node): void => {
    if (ts.isTypeNode(node)) return;
    if (ts.isStringLiteralLike(node)) found.push(node.text);
    ts.forEachChild(node, walk);
  };
  walk(ts.createSourceFile(path, source, ts.ScriptTarget.Latest, true));
  return found;
}

function namesIn(path: string, source: string): string[] {
  return textsIn(path, source).filter((text) => NAMES.has(text)).map((text) => `${path}: "${text}"`);
}

async function filesIn(folder: string): Promise<string[]> {
  const found: string[] = [];
  for await (const { name, isDirectory } of Deno.readDir(folder)) {
    if (isDirectory) found.push(...await filesIn(`${folder}/${name}`));
    else if (name.endsWith(".ts") && !/_(test|bench)\.ts$/.test(name)) found.push(`${folder}/${name}`);
  }
  return found;
}

Deno.test("Comms and the RPC layer name no operation", async () => {
  const root = new URL("../..", import.meta.url).pathname;
  const files = [...await filesIn(`${root}comm/core`), ...await filesIn(`${root}comm/rpc`)];
  const found = await Promise.all(files.map(async (path) => namesIn(path, await Deno.readTextFile(path))));
  assertEquals(found.flat(), []);
});

Deno.test("Names of operations are found in code, and not in types and comments", () => {
  const source = `// "get_data"
    type Some = Pick<Limits, "links">;
    if (op === "get_data" || op === \`terminate\`) serve({ op: "other" }, message["close-stream"]);`;
  assertEquals(namesIn("a.ts", source), ['a.ts: "get_data"', 'a.ts: "terminate"', 'a.ts: "close-stream"']);
});
