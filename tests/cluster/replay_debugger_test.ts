/** A debugger's breakpoints in the user's files, during a replay. */

import { assertEquals, assertMatch } from "@std/assert";
import { once } from "node:events";
import type { Debugger } from "node:inspector";
import { SourceMap, type SourceMapping } from "node:module";
import { startCluster } from "../support/clusters/cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { TestProcess } from "../support/processes.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";

const PROGRAM = new URL("../support/programs/debugged_replay.ts", import.meta.url);

Deno.test("replay stops at a breakpoint in the user's file, with the task's arguments in scope", async () => {
  using _log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  await using program = new TestProcess({
    command: [
      Deno.execPath(),
      "run",
      "-A",
      "--inspect-wait=127.0.0.1:0",
      PROGRAM.href,
      cluster.scheduler.address,
    ],
  });
  const [url] = await program.line(/ws:\/\/\S+/);
  const socket = new WebSocket(url);
  const closed = once(socket, "close");
  const waiting = new Map<number | string, (value: never) => void>();
  const crashed = program.ended.then(() => Promise.reject(new Error(program.stderr)));
  crashed.catch(() => {}); // it matters only to a wait
  const next = <Value>(id: number | string) =>
    Promise.race([new Promise<Value>((resolve) => waiting.set(id, resolve)), crashed]);
  const sourceMaps = new Map<string, string>();
  socket.onmessage = ({ data }) => {
    const { id, result, method, params } = JSON.parse(data);
    if (method === "Debugger.scriptParsed") sourceMaps.set(params.scriptId, params.sourceMapURL);
    waiting.get(id ?? method)?.((result ?? params) as never);
  };
  let sent = 0;
  const post = <Result>(method: string, params = {}) => {
    socket.send(JSON.stringify({ id: ++sent, method, params }));
    return next<Result>(sent);
  };
  await once(socket, "open");

  // As editors do: by URL, at the line of the compiled code.
  const source = await Deno.readTextFile(PROGRAM);
  const lineNumber = runtime.compile?.(source).split("\n").findIndex((line) => line.includes("if (order"));
  await post("Debugger.enable");
  await post("Debugger.setBreakpointByUrl", { url: PROGRAM.href, lineNumber });
  const paused = next<Debugger.PausedEventDataType>("Debugger.paused");
  await post("Runtime.runIfWaitingForDebugger");
  const { callFrameId, location } = (await paused).callFrames[0] as Debugger.CallFrame;
  const { result } = await post<Debugger.EvaluateOnCallFrameReturnType>("Debugger.evaluateOnCallFrame", {
    callFrameId,
    expression: "`${order.cents} > ${limit}`",
  });
  socket.close(); // which resumes the program
  await closed;

  const map = new SourceMap(JSON.parse(atob(sourceMaps.get(location.scriptId)?.split(",")[1] ?? "")));
  const shown = map.findEntry(location.lineNumber, location.columnNumber ?? 0) as SourceMapping;
  assertEquals(
    [shown.originalSource, source.split("\n")[shown.originalLine]?.trim(), result.value],
    [PROGRAM.href, "if (order.cents > limit) {", "700 > 500"],
  );
  assertEquals((await program.ended).code, 0, program.stderr);
  assertMatch(
    program.stdout,
    /^\[ Order \{ cents: 700 \} \]\n.*Arguments:\n {2}\[ Order \{ cents: 700 \} \]/s,
  );
});
