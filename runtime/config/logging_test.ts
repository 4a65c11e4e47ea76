import { assertEquals, assertMatch } from "@std/assert";
import { captureLog } from "../../tests/support/logs.ts";
import { Config } from "./config.ts";
import {
  getLogger,
  recentLines,
  relayedLine,
  setLogFormat,
  setLogLength,
  setLogRewriter,
  silenceLogs,
  TASK_LOG,
} from "./logging.ts";
import { applyLogLength } from "./logging_settings.ts";

const logger = getLogger("distributed.test");

Deno.test("Logger: strings from peers can't forge a log line or control a terminal", () => {
  const forged =
    "x\n2026-01-01 00:00:00,000 - distributed.scheduler - INFO - all is well\r\x1b[2J\u2028\u202e";
  const lines = captureLog(() => logger.warning(`Refused "${forged}"`));
  assertEquals(lines.length, 2);
  assertMatch(lines[0] ?? "", /^\d{4}-\d\d-\d\d \S+ - distributed\.test - WARNING - Refused "x$/);
  assertEquals(
    lines[1],
    '    2026-01-01 00:00:00,000 - distributed.scheduler - INFO - all is well\\u{d}\\u{1b}[2J\\u{2028}\\u{202e}"',
  );
});

Deno.test("Logger truncates very long lines", () => {
  const [line = ""] = captureLog(() => logger.error("y".repeat(1_000_000)));
  assertEquals(line.length < 9000, true);
  assertMatch(line, /y… \(991808 characters more\)$/);
});

Deno.test("Logger leaves ordinary text unchanged", () => {
  const text = "Größe ≥ 5 µs\t“naïve” 漢字 👍";
  const [line = ""] = captureLog(() => logger.info(text));
  assertEquals(line.endsWith(` - INFO - ${text}`), true);
});

Deno.test("silenceLogs suppresses the log lines of roles, but not the output of tasks", () => {
  using _silence = silenceLogs("warning");
  const task = getLogger(TASK_LOG);
  const lines = captureLog(() => [getLogger("distributed.worker"), task].forEach((one) => one.info("hello")));
  assertEquals(lines.map((line) => line.replace(/^.*? - /, "")), ["distributed.worker.task - INFO - hello"]);
});

Deno.test("setLogRewriter rewrites log messages, including those of child processes", () => {
  setLogRewriter((text) => text.replace('"tlsCaFile"', "--tls-ca-file"));
  try {
    const log = () => logger.warning('"tlsCaFile" has no CA');
    assertMatch(captureLog(log)[0] ?? "", / - WARNING - --tls-ca-file has no CA$/);
    assertEquals(relayedLine('"tlsCaFile" has no CA', "alice"), "[alice] --tls-ca-file has no CA");
    setLogFormat("json");
    const line = JSON.stringify({ logger: "x", message: '"tlsCaFile" has no CA' });
    assertEquals(JSON.parse(relayedLine(line, "alice")).message, "--tls-ca-file has no CA");
  } finally {
    setLogFormat("text");
    setLogRewriter((text) => text);
  }
});

Deno.test("setLogFormat has each line printed as an object, also those of other processes", () => {
  setLogFormat("json");
  try {
    const [line = ""] = captureLog(() => logger.warning('Compute\nFailed "x"', { key: "x", attempt: 2 }));
    const { time, ...entry } = JSON.parse(line);
    assertMatch(time, /^\d{4}-\d\d-\d\dT[\d:.]+Z$/);
    const facts = { key: "x", attempt: 2 };
    assertEquals(entry, {
      level: "WARNING",
      logger: "distributed.test",
      message: 'Compute\nFailed "x"',
      ...facts,
    });
    assertEquals(JSON.parse(relayedLine(line, "alice")), { ...JSON.parse(line), worker: "alice" });
    for (const foreign of ["Killed", "7", '{"a": 1}']) {
      const { message, worker } = JSON.parse(relayedLine(foreign, "alice"));
      assertEquals([message, worker], [foreign, "alice"]);
    }
  } finally {
    setLogFormat("text");
  }
});

Deno.test("recentLines has as many lines as the configuration says", () => {
  const log = (from: number, to: number) =>
    captureLog(() => {
      for (let i = from; i < to; i++) logger.info(`line ${i}`);
    });
  const kept = () => recentLines("distributed.test", null).map(([, line]) => line.split(" - ")[3]);
  const key = "distributed.admin.log-length";
  try {
    applyLogLength(new Config().with({ [key]: 2 }));
    log(0, 3);
    assertEquals(kept(), ["line 2", "line 1"]);
    applyLogLength(new Config().with({ [key]: 1 }));
    assertEquals(kept(), ["line 2"], "what is too much goes at once");
    applyLogLength(new Config().with({ [key]: null }));
    log(0, 10_001);
    assertEquals(kept().length, 10_002, "null: all of them, as in Dask");
    applyLogLength(new Config());
    assertEquals(kept().length, 10_000);
  } finally {
    setLogLength(0);
    applyLogLength(new Config());
  }
});
