import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import {
  choiceFrom,
  durationMs,
  type Flags,
  helpText,
  parseFlags,
  protocolFrom,
  refusedFlag,
  UsageError,
  valueFrom,
  wholeNumber,
} from "./flags.ts";

const FLAGS: Flags = {
  port: { type: "string", value: "PORT", help: "Port" },
  name: { type: "string", help: "Name" },
  dashboard: { type: "boolean", help: "Dashboard" },
  jupyter: { type: "boolean", help: "", refused: "there is no Python" },
  config: { type: "string", help: "", refused: "not yet" },
  "use-xheaders": refusedFlag("string", "there is no dashboard", ["false"]),
  host: { type: "string", help: "", mayBeEmpty: true },
};

Deno.test("parseFlags reads values, switches and arguments", () => {
  const { text, on, positional } = parseFlags(
    ["--port", "0", "tcp://h:1", "--no-dashboard", "--name=a=b"],
    FLAGS,
  );
  assertEquals(text, { port: "0", name: "a=b" });
  assertEquals(on, { dashboard: false });
  assertEquals(positional, ["tcp://h:1"]);
});

Deno.test("parseFlags accepts unsupported flags whose value matches the actual behaviour", () => {
  const args = ["--no-jupyter", "--no-config", "--use-xheaders", "False", "--host", ""];
  assertEquals(parseFlags(args, FLAGS), { text: {}, on: {}, lists: {}, positional: [] });
});

Deno.test("parseFlags takes values that begin with a dash, and everything behind --", () => {
  assertEquals(parseFlags(["--port", "-1", "--name=-x", "--", "--port", "2"], FLAGS), {
    text: { port: "-1", name: "-x" },
    on: {},
    lists: {},
    positional: ["--port", "2"],
    beforeDashes: 0,
  });
});

Deno.test("parseFlags keeps arguments that look like numbers, and takes the last of an overridable flag", () => {
  const flags = { on: { type: "boolean", isOverridable: true, help: "" } } as const;
  assertEquals(parseFlags(["007", "--on", "--no-on", "1e3"], flags).positional, ["007", "1e3"]);
  assertEquals(parseFlags(["--on", "--no-on"], flags).on, { on: false });
  assertEquals(parseFlags(["--no-on", "--on"], flags).on, { on: true });
});

Deno.test("parseFlags never takes the argument after a switch for its value", () => {
  const { on, positional } = parseFlags(["--dashboard", "false"], FLAGS);
  assertEquals([on, positional], [{ dashboard: true }, ["false"]]);
});

Deno.test("parseFlags refuses a repeated flag, even if one value is empty", () => {
  const flags = { host: { type: "string", mayBeEmpty: true, help: "" } } as const;
  assertThrows(() => parseFlags(["--host=a", "--host="], flags), UsageError, "--host is given twice");
});

Deno.test("parseFlags leaves out what was not given", () => {
  const { text, on, positional } = parseFlags([], FLAGS);
  assertEquals([text, on, positional], [{}, {}, []]);
});

const REFUSED: readonly [args: string[], message: RegExp][] = [
  [["--prot", "1"], /--prot is not a flag of this command; did you mean --port\?/],
  [["--zebra-crossing"], /--help lists them/],
  [["--jupyter"], /--jupyter can't be used: there is no Python/],
  [["--use-xheaders", "true"], /--use-xheaders can't be used: there is no dashboard/],
  [["--use-xheaders"], /--use-xheaders can't be used/],
  [["--no-jupyter=1"], /takes no value, got "1"/],
  [["--config", "x.yaml"], /--config can't be used: not yet/],
  [["--config=x.yaml"], /--config can't be used: not yet/],
  [["--port"], /--port needs a value: PORT/],
  [["--port", "--name", "x"], /--port needs a value/],
  [["--port="], /empty/],
  [["--port", "1", "--port", "2"], /--port is given twice/],
  [["--dashboard", "--no-dashboard"], /is given twice/],
  [["--dashboard=yes"], /takes no value/],
  [["--no-dashboard=1"], /--no-dashboard takes no value/],
  [["--no-dashboard", "--dashboard"], /is given twice/],
  [["--jupyter", "--no-jupyter"], /--jupyter can't be used/],
  [["--prot=secret"], /^--prot is not a flag/],
  [["--_"], /not a flag/],
  [["--no-port"], /--no-port is not a flag/],
  [["-p", "1"], /-p is not a flag/],
  [["--constructor"], /not a flag/],
];

for (const [args, message] of REFUSED) {
  Deno.test(`parseFlags refuses ${args.join(" ")}`, () => {
    assertMatch(assertThrows(() => parseFlags(args, FLAGS), UsageError).message, message);
  });
}

Deno.test("helpText shows flags and hides the refused ones", () => {
  const text = helpText("cmd [OPTIONS]", "About.", FLAGS);
  assertMatch(text, /--port PORT +Port/);
  assertEquals(text.includes("jupyter"), false);
});

Deno.test("wholeNumber enforces its bounds", () => {
  assertEquals(wholeNumber("port", "65535", 0, 65535), 65535);
  for (const text of ["65536", "-1", "1.5", "1e3", "", "0x10"]) {
    assertThrows(() => wholeNumber("port", text, 0, 65535), UsageError, `got "${text}"`);
  }
});

Deno.test("durationMs parses Dask's durations, and quotes invalid input", () => {
  assertEquals(["30s", "1.5", "500 ms", "1e3", "0"].map((text) => durationMs("timeout", text)), [
    30_000,
    1500,
    500,
    1_000_000,
    0,
  ]);
  for (const text of ["-5", "-1s", "0x10", "NaN", "soon", " ", "5 parsecs", "1_000"]) {
    const { message } = assertThrows(() => durationMs("timeout", text), UsageError);
    assertEquals(message.startsWith("--timeout") && message.includes(`"${text}"`), true, message);
  }
});

Deno.test("protocolFrom takes a scheme with and without ://", () => {
  assertEquals([protocolFrom("tls"), protocolFrom("tcp://")], ["tls", "tcp"]);
  assertThrows(() => protocolFrom("TLS"), UsageError, 'one of tcp, tls, got "TLS"');
});

Deno.test("oneOf names the choices", () => {
  assertEquals(choiceFrom("protocol", "tls", ["tcp", "tls"]), "tls");
  assertThrows(() => choiceFrom("protocol", "ws", ["tcp", "tls"]), UsageError, "one of tcp, tls");
});

Deno.test("converted names the flag whose text can't be read", () => {
  const read = () => {
    throw new RangeError("no");
  };
  assertThrows(() => valueFrom("death-timeout", "x", read), UsageError, "--death-timeout: no");
});

Deno.test("parseFlags collects what can be given several times", () => {
  const flags = { module: { type: "string", isList: true, help: "" } } as const;
  const { lists, text } = parseFlags(["--module", "a", "--module=b"], flags);
  assertEquals([lists, text], [{ module: ["a", "b"] }, {}]);
  assertThrows(() => parseFlags(["--module"], flags), UsageError, "--module needs a value");
});
