import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { Config } from "../../../runtime/config/config.ts";
import { DEFAULTS } from "../../../runtime/config/defaults.ts";
import { ConfigError } from "../../../runtime/config/errors.ts";
import { defaultLimits } from "../../../protocol/framing/frames.ts";
import { type ConnectionLimits, connectionLimits, DEFAULT_CONNECTION_LIMITS, settingOf } from "./limits.ts";

const NAMES = Object.keys(DEFAULT_CONNECTION_LIMITS) as (keyof ConnectionLimits)[];

Deno.test("connectionLimits: every limit is a setting, every setting is a limit", () => {
  const { limits } = (DEFAULTS["distributed"] as { comm: { limits: Record<string, unknown> } }).comm;
  const settings = Object.keys(limits).map((name) => `distributed.comm.limits.${name}`);
  assertEquals(NAMES.map(settingOf).sort(), settings.sort());
});

Deno.test("connectionLimits: options override the configuration, which overrides the defaults", () => {
  const config = new Config().with({
    "distributed.comm.limits": {
      handshakes_per_host: 7,
      "queued-bytes": "1 MiB",
      "handshake-timeout": "700ms",
    },
  });
  assertEquals(connectionLimits(config, { queuedBytes: 99_999, stallTimeout: 1.5 }), {
    ...DEFAULT_CONNECTION_LIMITS,
    handshakesPerHost: 7,
    handshakeTimeout: 700,
    queuedBytes: 99_999,
    stallTimeout: 1.5,
  });
  const none = new Config().with({ "distributed.comm.limits": { links: null } });
  assertEquals(connectionLimits(none).links, 8192);
});

Deno.test("connectionLimits defaults to the limits of the frame reader", () => {
  const { messageBytes, messageFrames } = DEFAULT_CONNECTION_LIMITS;
  assertEquals(defaultLimits, { bytes: messageBytes, frames: messageFrames });
});

const REFUSED: readonly [setting: string, value: unknown, message: RegExp][] = [
  [
    "handshake-timeout",
    0,
    /must be a duration, such as "30s", of at least 1 ms and at most 2147483647 ms, not 0 s/,
  ],
  ["stall-timeout", "40 days", /at most 2147483647 ms, not 3456000 s/],
  ["handshake-timeout", "soon", /"soon"/],
  ["links", 0, /must be a whole number of at least 1, not 0/],
  ["links", 1.5, /must be a whole number/],
  ["accepts-per-second", "many", /must be a whole number/],
  ["message-bytes", "1 KiB", /must be a number of bytes of at least 65536, not 1024/],
  ["message-values", 99_999, /must be a whole number of at least 100000, not 99999/],
  ["message-depth", 512, /must be a whole number of at least 16 and at most 511, not 512/],
];

for (const [setting, value, message] of REFUSED) {
  Deno.test(`connectionLimits refuses ${setting}: ${value}, naming setting and source`, () => {
    const config = new Config().with({ [`distributed.comm.limits.${setting}`]: value }, "a.yaml");
    const error = assertThrows(() => connectionLimits(config), ConfigError);
    assertMatch(error.message, message);
    assertMatch(error.message, new RegExp(`^"distributed\\.comm\\.limits\\.${setting}".*\\(a\\.yaml\\)$`));
  });
}

Deno.test("connectionLimits accepts durations in the same forms as other options", () => {
  const { handshakeTimeout, stallTimeout } = connectionLimits(new Config(), {
    handshakeTimeout: "5s",
    stallTimeout: 100,
  });
  assertEquals([handshakeTimeout, stallTimeout], [5000, 100]);
});

Deno.test("connectionLimits rejects invalid options, naming the limit", () => {
  const built = new Config();
  const of = (given: Record<string, unknown>) => () => connectionLimits(built, given as ConnectionLimits);
  assertThrows(
    of({ linksPerhost: 1 }),
    TypeError,
    'limits has no option "linksPerhost"; did you mean "linksPerHost"?',
  );
  assertThrows(
    of({ links: -1 }),
    RangeError,
    `"links" of limits must be a whole number of at least 1, not -1`,
  );
  assertThrows(of({ links: NaN }), TypeError, `"links" of limits`);
  assertThrows(of({ links: "5" }), TypeError, `"links" of limits`);
  assertThrows(
    of({ stallTimeout: "soon" }),
    TypeError,
    `"stallTimeout" of limits must be a duration, such as "30s", of`,
  );
  assertThrows(of({ messageDepth: 600 }), RangeError, "at most 511, not 600");
});
