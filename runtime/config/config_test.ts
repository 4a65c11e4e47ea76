import { assertEquals, assertMatch, assertNotMatch, assertThrows } from "@std/assert";
import { Buffer } from "node:buffer";
import { files as fileSystem } from "../../internal/files.ts";
import { ineffectiveSettings } from "./unknown_settings.ts";
import { Config, type ConfigLayer } from "./config.ts";
import { DEFAULTS, UNUSED } from "./defaults.ts";
import { ConfigError } from "./errors.ts";
import { configBy, configOf, freshConfig, loadConfig, recipeOf, reloadConfig } from "./load.ts";
import { leaves } from "./settings_tree.ts";
import { taskClientConfig, taskClientSettings } from "./task_client_settings.ts";

/** A folder of files, gone at the end. */
class Files implements Disposable {
  readonly root = Deno.makeTempDirSync({ prefix: "dask-config-" });

  constructor(files: Readonly<Record<string, string>>) {
    for (const [name, text] of Object.entries(files)) {
      const path = this.path(name);
      Deno.mkdirSync(path.slice(0, path.lastIndexOf("/")), { recursive: true });
      Deno.writeTextFileSync(path, text);
    }
  }

  path(name: string): string {
    return `${this.root}/${name}`;
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.root, { recursive: true });
  }
}

const HOME = Deno.build.os === "windows" ? "USERPROFILE" : "HOME";
const KEY = "distributed.scheduler.allowed-failures";
const yaml = (value: number) => `distributed: {scheduler: {allowed-failures: ${value}}}\n`;

Deno.test("loadConfig: each source overrides the one before", () => {
  using files = new Files({
    "etc/a.yaml": yaml(10),
    "venv/etc/dask/a.yaml": yaml(11),
    "home/.config/dask/a.yaml": yaml(12),
    "named/a.yaml": yaml(13),
    "flag.yaml": yaml(14),
  });
  const sources: readonly [name: string, value: string, result: number, origin: string][] = [
    ["DASK_ROOT_CONFIG", files.path("etc"), 10, files.path("etc/a.yaml")],
    ["VIRTUAL_ENV", files.path("venv"), 11, files.path("venv/etc/dask/a.yaml")],
    [HOME, files.path("home"), 12, files.path("home/.config/dask/a.yaml")],
    ["DASK_CONFIG", files.path("named"), 13, files.path("named/a.yaml")],
    ["--config", files.path("flag.yaml"), 14, files.path("flag.yaml")],
    ["DASK_DISTRIBUTED__SCHEDULER__ALLOWED_FAILURES", "15", 15, "environment variable"],
  ];
  const env: Record<string, string> = { DASK_ROOT_CONFIG: files.path("nowhere") };
  assertEquals(loadConfig({ env }).wholeNumber(KEY), 3);
  let path: string | undefined;
  for (const [name, value, result, origin] of sources) {
    if (name === "--config") path = value;
    else env[name] = value;
    const config = loadConfig({ env, path });
    assertEquals(config.wholeNumber(KEY), result, name);
    assertMatch(config.origin(KEY), new RegExp(`^${RegExp.escape(origin)}`), name);
  }
});

Deno.test("loadConfig merges all files of a folder, sorted, and leaves others alone", () => {
  using files = new Files({
    "a.yaml": "distributed: {comm: {compression: lz4, default-scheme: tls}}",
    "b.YML": "distributed: {comm: {compression: auto}}",
    "c.json": '{"distributed": {"client": {"heartbeat": "7s"}}}',
    "d.yaml": "",
    "e.yaml": "# nothing\n",
    "x.txt": "[",
  });
  const config = loadConfig({ env: {}, path: files.root });
  assertEquals(config.get("distributed.comm.compression"), "auto");
  assertEquals(config.text("distributed.comm.default-scheme"), "tls");
  assertEquals(config.seconds("distributed.client.heartbeat"), 7);
  assertEquals(config.wholeNumber(KEY), 3);
});

Deno.test("loadConfig reads variables by Dask's rule", () => {
  const config = loadConfig({
    env: {
      DASK_DISTRIBUTED__COMM__TLS__CA_FILE: "ca.pem",
      DASK_DISTRIBUTED__COMM__TLS__MIN_VERSION: "1.3",
      DASK_DISTRIBUTED__COMM__REQUIRE_ENCRYPTION: "true",
      DASK_DISTRIBUTED__SCHEDULER__BLOCKED_HANDLERS: "['terminate']",
      OTHER: "1",
    },
  });
  assertEquals(config.text("distributed.comm.tls.ca-file"), "ca.pem");
  assertEquals(config.text("distributed.comm.tls.ca_file"), "ca.pem");
  assertEquals(config.number("distributed.comm.tls.min-version"), 1.3);
  assertEquals(config.boolean("distributed.comm.require_encryption"), true);
  assertEquals(config.get("distributed.scheduler.blocked-handlers"), ["terminate"]);
  assertEquals(config.get("other"), undefined);
});

Deno.test("loadConfig reads settings inherited from a parent process, and lets variables override them", () => {
  const inherited = btoa(JSON.stringify({ distributed: { scheduler: { "allowed-failures": 7 } } }));
  const env = { DASK_INTERNAL_INHERIT_CONFIG: inherited };
  assertEquals(loadConfig({ env }).wholeNumber(KEY), 7);
  const over = { ...env, DASK_DISTRIBUTED__SCHEDULER__ALLOWED_FAILURES: "8" };
  assertEquals(loadConfig({ env: over }).wholeNumber(KEY), 8);
  assertThrows(() => loadConfig({ env: { DASK_INTERNAL_INHERIT_CONFIG: "?" } }), ConfigError, "base64");
});

const BAD_FILES: readonly [what: string, text: string, message: RegExp][] = [
  ["unfinished YAML", "a:\n  b: [1\n c: 2\n", /bad\.yaml" is malformed: .* at line 3, column 2/],
  ["a list", "- 1\n", /bad\.yaml" is malformed: .* not a list/],
  ["a text", "distributed\n", /bad\.yaml" is malformed: .* not "distributed"$/],
];

for (const [what, text, message] of BAD_FILES) {
  Deno.test(`loadConfig refuses ${what}, naming file and reason`, () => {
    using files = new Files({ "bad.yaml": text });
    const error = assertThrows(() => loadConfig({ env: { DASK_CONFIG: files.root } }), ConfigError);
    assertMatch(error.message, message);
  });
}

Deno.test("loadConfig requires the file that is named on the command line", () => {
  assertThrows(() => loadConfig({ env: {}, path: "/nowhere/x.yaml" }), ConfigError, '"/nowhere/x.yaml"');
});

Deno.test("loadConfig requires what DASK_CONFIG names, but no standard location", () => {
  using empty = new Files({});
  const missing = empty.path("missing");
  const error = assertThrows(() => loadConfig({ env: { DASK_CONFIG: missing } }), ConfigError);
  assertMatch(
    error.message,
    /^Cannot read configuration ".*missing", which DASK_CONFIG names: ENOENT: no such file/,
  );
  for (const DASK_CONFIG of ["", empty.root, "/dev/null"]) {
    const env = { DASK_CONFIG, DASK_ROOT_CONFIG: missing, HOME: missing };
    assertEquals(loadConfig({ env }).wholeNumber(KEY), 3);
  }
});

const TLS_SLIPS: readonly [name: string, guess: string][] = [
  ["ca-fle", "ca-file"],
  ["scheduler.crt", "scheduler.cert"],
  ["Worker.keys", "worker.key"],
  ["min_versions", "min-version"],
  ["revokes", "revoked"],
  ["verify", ""],
];

for (const [name, guess] of TLS_SLIPS) {
  Deno.test(`loadConfig refuses distributed.comm.tls.${name}, naming the source`, () => {
    const variable = `DASK_DISTRIBUTED__COMM__TLS__${
      name.replaceAll(".", "__").replaceAll("-", "_").toUpperCase()
    }`;
    const error = assertThrows(() => loadConfig({ env: { [variable]: "x" } }), ConfigError);
    assertMatch(error.message, new RegExp(`in environment variable ${variable}: `));
    assertMatch(
      error.message,
      guess === "" ? /the known settings are/ : new RegExp(`did you mean "distributed.comm.tls.${guess}"`),
    );
  });
}

Deno.test("loadConfig refuses misplaced TLS settings, which would mean plain text", () => {
  const ca = { "ca-file": "ca.pem" };
  for (
    const [settings, wanted] of [
      [{ distributed: { comm: { tsl: ca } } }, "distributed.comm.tls"],
      [{ distributed: { com: { tls: ca } } }, "distributed.comm.tls"],
      [{ distributed: { tls: ca } }, "distributed.comm.tls"],
      [{ comm: { tls: ca } }, "distributed.comm.tls"],
      [{ tls: ca }, "distributed.comm.tls"],
      [{ comm: { "require-encryption": true } }, "distributed.comm.require-encryption"],
    ] as const
  ) {
    const env = { DASK_INTERNAL_INHERIT_CONFIG: btoa(JSON.stringify(settings)) };
    assertThrows(() => loadConfig({ env }), ConfigError, `this TLS setting belongs under "${wanted}"`);
  }
  // Other packages have their own sections.
  const env = { DASK_INTERNAL_INHERIT_CONFIG: btoa(JSON.stringify({ gateway: { tls: ca } })) };
  loadConfig({ env });
});

Deno.test("loadConfig refuses an unknown limit, naming the source and the nearest one", () => {
  const of = (name: string) => () =>
    loadConfig({ env: { [`DASK_DISTRIBUTED__COMM__LIMITS__${name}`]: "1" } });
  const error = assertThrows(of("LINK"), ConfigError, 'did you mean "distributed.comm.limits.links"');
  assertMatch(error.message, /"distributed\.comm\.limits\.link" in environment variable DASK_/);
  assertThrows(
    of("MAX_OPEN_FILES"),
    ConfigError,
    "known settings are distributed.comm.limits.handshake-timeout, ",
  );
  assertEquals(
    loadConfig({ env: { DASK_DISTRIBUTED__COMM__LIMITS: "None" } }).get("distributed.x"),
    undefined,
  );
  using files = new Files({ "dotted.yaml": "distributed:\n  comm:\n    limits.link: 5\n" });
  assertThrows(() => loadConfig({ env: {}, path: files.root }), ConfigError, "did you mean");
});

Deno.test("loadConfig refuses an unknown TLS setting in a file, naming file and path", () => {
  using files = new Files({ "tls.yaml": "distributed:\n  comm:\n    tls:\n      ca_fle: x\n" });
  const error = assertThrows(() => loadConfig({ env: {}, path: files.root }), ConfigError);
  assertMatch(error.message, /"distributed\.comm\.tls\.ca_fle" in .*tls\.yaml/);
});

Deno.test("loadConfig accepts empty sections", () => {
  using files = new Files({ "a.yaml": "distributed:\n  comm:\n    tls:\n      scheduler:\n  worker:\n" });
  const config = loadConfig({ env: {}, path: files.root });
  assertEquals(config.text("distributed.comm.tls.scheduler.cert"), undefined);
  assertEquals(config.wholeNumber("distributed.worker.connections.incoming"), 10);
  assertEquals(ineffectiveSettings(config.layers), undefined);
});

function layer(settings: ConfigLayer["settings"]): ConfigLayer {
  return { source: "test.yaml", settings };
}

Deno.test("Config: - and _ are alike, whichever was there first", () => {
  const first = layer({ distributed: { scheduler: { "worker_ttl": "1s", "my_key": 1 } } });
  const second = layer({ distributed: { scheduler: { "worker-ttl": "2s", "my-key": 2 } } });
  const config = new Config([first, second]);
  assertEquals(config.seconds("distributed.scheduler.worker_ttl"), 2);
  assertEquals(config.seconds("distributed.scheduler.worker-ttl"), 2);
  assertEquals(config.get("distributed.scheduler.my-key"), 2);
  assertEquals(Object.keys(config.section("distributed.scheduler")).filter((key) => /my.key/.test(key)), [
    "my_key",
  ]);
});

Deno.test("Config: null unsets a setting, and leaves a section alone", () => {
  const config = new Config([layer({ distributed: { scheduler: { "worker-ttl": null }, worker: null } })]);
  assertEquals(config.seconds("distributed.scheduler.worker-ttl"), undefined);
  assertEquals(config.isGiven("distributed.scheduler.worker-ttl"), true);
  assertEquals(config.bytes("distributed.worker.transfer.message-bytes-limit"), 50e6);
});

const READS: readonly [read: (config: Config, key: string) => unknown, value: unknown, result: unknown][] = [
  [(config, key) => config.seconds(key), "5 minutes", 300],
  [(config, key) => config.seconds(key), 2.5, 2.5],
  [(config, key) => config.milliseconds(key), "1s", 1000],
  [(config, key) => config.bytes(key), "64MiB", 2 ** 26],
  [(config, key) => config.bytes(key), 5, 5],
  [(config, key) => config.number(key), "inf", Infinity],
  [(config, key) => config.wholeNumber(key), 0, 0],
  [(config, key) => config.boolean(key), false, false],
  [(config, key) => config.text(key), "x", "x"],
  [(config, key) => config.oneOf(key, ["tcp", "tls"]), "tls", "tls"],
  [(config, key) => config.text(key), null, undefined],
  [(config, key) => config.seconds(key), null, undefined],
];

for (const [read, value, result] of READS) {
  Deno.test(`Config reads ${JSON.stringify(value)} as ${String(result)} with ${read}`, () => {
    assertEquals(read(new Config().with({ "distributed.x": value }), "distributed.x"), result);
  });
}

const REFUSED: readonly [read: (config: Config, key: string) => unknown, value: unknown, message: RegExp][] =
  [
    [(config, key) => config.seconds(key), "5 parsecs", /unknown unit "parsecs"/],
    [(config, key) => config.seconds(key), true, /must be a duration .* not true/],
    [(config, key) => config.seconds(key), -1, /must be a duration/],
    [(config, key) => config.bytes(key), "many", /unknown unit/],
    [(config, key) => config.bytes(key), [1], /not a list/],
    [(config, key) => config.number(key), "1", /must be a number, not "1"/],
    [(config, key) => config.number(key, 1), 0, /of at least 1, not 0/],
    [(config, key) => config.wholeNumber(key), 1.5, /must be a whole number/],
    [(config, key) => config.boolean(key), "no", /must be true or false, not "no"/],
    [(config, key) => config.boolean(key), "", /must be true or false, not ""/],
    [(config, key) => config.boolean(key), [], /must be true or false, not a list/],
    [(config, key) => config.text(key), 5, /must be a non-empty string/],
    [(config, key) => config.text(key), "", /non-empty string/],
    [(config, key) => config.text(key), { a: 1 }, /not a section/],
    [(config, key) => config.oneOf(key, ["tcp", "tls"]), "udp", /must be one of tcp, tls/],
    [(config, key) => config.section(key), 1, /must be a section/],
  ];

for (const [read, value, message] of REFUSED) {
  Deno.test(`Config refuses ${String(value)} with ${read}, naming setting and source`, () => {
    const config = new Config([{ source: "a.yaml", settings: { distributed: { x: value as string } } }]);
    const error = assertThrows(() => read(config, "distributed.x"), ConfigError);
    assertMatch(error.message, message);
    assertMatch(error.message, /^"distributed\.x".*\(a\.yaml\)$/);
  });
}

Deno.test("Config shows no long value, which may be a key by mistake", () => {
  const pem = "-----BEGIN PRIVATE KEY-----\nMIGH\n-----END PRIVATE KEY-----\n";
  const config = new Config().with({ "distributed.x": pem });
  const error = assertThrows(() => config.boolean("distributed.x"), ConfigError);
  assertEquals(error.message.includes("MIGH"), false);
});

Deno.test("Config.without leaves the built-in settings below a section", () => {
  const config = new Config([
    layer({ distributed: { comm: { tls: { ca_file: "x" }, compression: "lz4" } } }),
  ]);
  const plain = config.without("distributed.comm.tls");
  assertEquals(plain.get("distributed.comm.tls.ca-file"), null);
  assertEquals(plain.get("distributed.comm.compression"), "lz4");
  assertEquals(config.get("distributed.comm.tls.ca-file"), "x");
});

Deno.test("Config treats __proto__ as an ordinary key", () => {
  const settings = JSON.parse(
    '{"__proto__": {"polluted": 1}, "distributed": {"__proto__": {"polluted": 1}}}',
  );
  const config = new Config([layer(settings)]);
  assertEquals(config.get("polluted"), undefined);
  assertEquals(({} as Record<string, unknown>)["polluted"], undefined);
  assertEquals(config.get("distributed.__proto__.polluted"), 1);
});

Deno.test("ineffectiveSettings lists unsupported and unknown settings, each with its source", () => {
  const text = ineffectiveSettings([
    layer({
      distributed: {
        scheduler: {
          "reuse_broadcast_comm": true,
          "worker-tttl": 1,
          "allowed-failures": 1,
          "default-task-durations": { x: 1 },
        },
        nanny: { environ: { A: 1 }, preload: ["x"] },
        rmm: { "pool-size": 1 },
        comm: { zstd: { level: 1 }, timeouts: { connect: "2s" } },
        zebra: 1,
      },
      logging: { distributed: "info" },
      array: { "chunk-size": 1 },
      distributd: { x: 1 },
    }),
  ]) ?? "";
  assertEquals(text.split(". ").map((sentence) => sentence.split(": ")[0]), [
    "Settings of Dask that have no effect here",
    "Unknown settings",
  ]);
  for (
    const part of [
      "distributed.scheduler.reuse_broadcast_comm (test.yaml)",
      "distributed.rmm.pool-size (test.yaml)",
      "distributed.comm.zstd.level (test.yaml)",
      "distributed.scheduler.worker-tttl (test.yaml; did you mean distributed.scheduler.worker-ttl?)",
      "distributed.zebra (test.yaml",
    ]
  ) assertEquals(text.includes(part), true, `${part} in ${text}`);
  for (const part of ["allowed-failures", "connect", "array", "logging", "default-task-durations", "nanny"]) {
    assertEquals(text.includes(part), false, `${part} in ${text}`);
  }
});

Deno.test("ineffectiveSettings is silent about the built-in settings, and complains of none twice", () => {
  assertEquals(ineffectiveSettings([layer(DEFAULTS)]), undefined);
  const known = leaves(DEFAULTS).map(([path]) => path);
  assertEquals(known.filter((path) => UNUSED.some((unused) => `${path}.`.startsWith(`${unused}.`))), []);
});

Deno.test("Booleans in files are those of PyYAML, in every setting that can be one", () => {
  const read = (text: string) => {
    using files = new Files({ "a.yaml": text });
    return loadConfig({ env: {}, path: files.path("a.yaml") });
  };
  for (
    const [yes, no] of [
      ["yes", "no"],
      ["Yes", "No"],
      ["YES", "NO"],
      ["on", "off"],
      ["On", "Off"],
      ["ON", "OFF"],
      ["True", "False"],
      ["TRUE", "FALSE"],
    ]
  ) {
    const config = read(
      `distributed:\n  comm: {require_encryption: ${yes}, compression: ${no}}\n` +
        `  scheduler: {validate: ${yes}}\n  worker: {validate: ${no}, memory: {spill: ${no}}}\n`,
    );
    const get = (key: string) => config.get(`distributed.${key}`);
    const settings = ["comm.require-encryption", "comm.compression", "scheduler.validate", "worker.validate"];
    assertEquals(settings.map(get), [true, false, true, false], yes);
    assertEquals(get("worker.memory.spill"), false, no);
  }
  for (const text of ["y", "N", "nO", "maybe"]) {
    const config = read(`distributed: {comm: {require-encryption: ${text}}}\n`);
    assertThrows(() => config.boolean("distributed.comm.require-encryption"), ConfigError, `not "${text}"`);
  }
  assertEquals(read("distributed: {comm: {tls: {ciphers: NO}}}\n").get("distributed.comm.tls.ciphers"), "NO");
});

Deno.test("Booleans in files are words without quotes, as in PyYAML", () => {
  const read = (value: string) => {
    using files = new Files({
      "a.yaml": `no: &no no # or yes\noff: &off 'off'\ndistributed:\n  worker:\n    validate: ${value}\n`,
    });
    return loadConfig({ env: {}, path: files.path("a.yaml") });
  };
  const key = "distributed.worker.validate";
  const texts = ["'no'", '"no"', '"\\x6eo"', "!!str no", ">-\n      no", "*off", "'yes'"];
  assertEquals(texts.map((text) => read(text).get(key)), ["no", "no", "no", "no", "no", "off", "yes"]);
  for (const word of ["no", "no # 'no'", "\n      no", "*no", "&mine off", "no\r"]) {
    assertEquals(read(word).get(key), false, word);
  }
  assertThrows(() => read("'no'").boolean(key), ConfigError, 'not "no"');
});

Deno.test("Booleans in variables are what Python makes of them", () => {
  const of = (text: string) =>
    loadConfig({ env: { DASK_DISTRIBUTED__COMM__REQUIRE_ENCRYPTION: text, DASK_ROOT_CONFIG: "/nowhere" } })
      .boolean("distributed.comm.require-encryption");
  assertEquals(["True", "true", "TRUE", "1", "yes", "ON"].map(of), Array(6).fill(true));
  assertEquals(["False", "false", "FALSE", "0"].map(of), Array(4).fill(false));
  assertEquals(["None", "null"].map(of), [undefined, undefined]);
  for (const text of ["no", "off", "n", ""]) {
    assertThrows(() => of(text), ConfigError, `not "${text}" (environment`);
  }
});

Deno.test("configBy makes a configuration again from its recipe, which is plain data", () => {
  const again = (config: Config, changes?: Record<string, string>) => {
    return configBy(JSON.parse(JSON.stringify(recipeOf(config, changes))));
  };
  const gathered = loadConfig({ env: { DASK_SCHEDULER_ADDRESS: "tls://h:1", HOME: "/nowhere" } });
  assertEquals(again(gathered).text("scheduler-address"), "tls://h:1");
  const changed = again(gathered, { DASK_SCHEDULER_ADDRESS: "tls://h:2" });
  assertEquals(changed.text("scheduler-address"), "tls://h:2");
  const made = new Config().with({ "distributed.worker.validate": true }, "a test");
  assertEquals(again(made).boolean("distributed.worker.validate"), true);
  assertEquals(again(made).origin("distributed.worker.validate"), "a test");
});

Deno.test("freshConfig adds new revocations to those of a file that is gone", () => {
  const revoking = (...revoked: string[]) => JSON.stringify({ distributed: { comm: { tls: { revoked } } } });
  using files = new Files({ "a.yaml": "{}", "z.yaml": revoking("0a") });
  const config = loadConfig({ env: { DASK_CONFIG: files.root } });
  Deno.removeSync(files.path("z.yaml"));
  Deno.writeTextFileSync(files.path("a.yaml"), revoking("0b"));
  for (const fresh of [freshConfig(config), freshConfig(freshConfig(config))]) {
    assertEquals(fresh.get("distributed.comm.tls.revoked"), ["0b", "0a"]);
  }
});

/** Has reads of a file fail; also for root. */
function failing(path: string, error: Error): Disposable {
  const { readSync } = fileSystem;
  const read = (file: string | URL) => {
    if (file === path) throw error;
    return readSync(file);
  };
  Object.assign(fileSystem, { readSync: read });
  return { [Symbol.dispose]: () => void Object.assign(fileSystem, { readSync }) };
}

Deno.test("loadConfig reads the other files of a folder if one is gone, or can't be read", () => {
  using files = new Files({ "a.yaml": yaml(10), "b.yaml": yaml(11), "c.yaml": yaml(12) });
  using _link = failing(files.path("b.yaml"), new Deno.errors.NotFound("as the lock of an editor"));
  using _secret = failing(files.path("c.yaml"), new Deno.errors.PermissionDenied("denied"));
  const config = loadConfig({ env: { DASK_ROOT_CONFIG: files.root } });
  assertEquals(config.get(KEY), 10);
  assertEquals(config.unread.map(({ what }) => what), [`${files.path("c.yaml")} (denied)`]);
});

Deno.test("loadConfig fails on an I/O error, but skips entries that are not files", () => {
  using files = new Files({ "a.yaml": yaml(10), "b.yaml": yaml(11) });
  Deno.mkdirSync(files.path("folder.yaml"));
  const env = { DASK_ROOT_CONFIG: files.root, HOME: files.path("a.yaml") };
  assertEquals(loadConfig({ env }).get(KEY), 11);
  using _broken = failing(files.path("b.yaml"), new Error("I/O error"));
  assertThrows(() => loadConfig({ env }), ConfigError, `"${files.path("b.yaml")}": I/O error`);
});

Deno.test("reloadConfig fails rather than leave out a file that can't be read just now", () => {
  using files = new Files({ "a.yaml": yaml(10), "b.yaml": yaml(11) });
  const denied = new Deno.errors.PermissionDenied("denied");
  using _always = failing(files.path("b.yaml"), denied);
  const config = loadConfig({ env: { DASK_ROOT_CONFIG: files.root } });
  Deno.writeTextFileSync(files.path("new.yaml"), yaml(12));
  for (const [name, error] of [["a.yaml", denied], ["new.yaml", new Error("I/O error")]] as const) {
    using _now = failing(files.path(name), error);
    assertThrows(() => reloadConfig(config), ConfigError, `"${files.path(name)}": ${error.message}`);
  }
  using _others = failing(files.path("new.yaml"), denied);
  assertEquals(reloadConfig(config).get(KEY), 10, "a new file of another user is left out");
});

Deno.test("reloadConfig does not leave out a file that only an earlier reload has read", () => {
  using files = new Files({ "a.yaml": yaml(10) });
  const config = loadConfig({ env: { DASK_ROOT_CONFIG: files.root } });
  Deno.writeTextFileSync(files.path("new.yaml"), yaml(12));
  assertEquals(reloadConfig(config).get(KEY), 12);
  using _now = failing(files.path("new.yaml"), new Deno.errors.PermissionDenied("denied"));
  assertThrows(() => reloadConfig(config), ConfigError, `"${files.path("new.yaml")}": denied`);
});

Deno.test("loadConfig expands dotted keys, except in sections of names and in those of other packages", () => {
  using files = new Files({
    "a.yaml": [
      "distributed.admin.log-format: json",
      "distributed.comm: {tls.ca_file: ca.pem, require-encryption: yes}",
      "distributed.worker.resources.nvidia.com/gpu: 1",
      "distributed:",
      "  scheduler.work-stealing: off",
      "  logging: {distributed: info, distributed.worker: debug}",
      "kubernetes: {app.kubernetes.io/name: dask}",
    ].join("\n"),
  });
  const config = loadConfig({ env: {}, path: files.root });
  assertEquals(config.text("distributed.admin.log-format"), "json");
  assertEquals(config.text("distributed.comm.tls.ca-file"), "ca.pem");
  assertEquals(config.get("distributed.comm.require-encryption"), true);
  assertEquals(config.get("distributed.scheduler.work-stealing"), false);
  assertEquals({ ...config.section("distributed.worker.resources") }, { "nvidia.com/gpu": 1 });
  assertEquals(config.flat("distributed.logging"), [
    ["distributed", "info"],
    ["distributed.worker", "debug"],
  ]);
  assertEquals(Object.keys(config.section("kubernetes")), ["app.kubernetes.io/name"]);
  assertEquals(new Config().with({ distributed: { "scheduler.allowed-failures": 9 } }).get(KEY), 9);
  assertEquals(loadConfig({ env: { DASK_DISTRIBUTED: "{'scheduler.allowed-failures': 8}" } }).get(KEY), 8);
});

Deno.test("loadConfig refuses a repeated key, also in another spelling", () => {
  const nested = "distributed:\n  scheduler:\n    allowed-failures: 1\n";
  for (
    const [name, text, why] of [
      ["a.yaml", `${nested}    allowed-failures: 2\n`, "repeats a key at line 4"],
      ["a.yaml", `${nested}distributed: {}\n`, "repeats a key at line 4"],
      ["a.json", '{"distributed": {},\n"distributed": {}}', "repeats a key at line 2"],
      ["a.yaml", `${nested}    allowed_failures: 2\n`, 'the key "distributed.scheduler.allowed_failures"'],
      ["a.yaml", `${nested}${KEY}: 2\n`, `repeats the key "${KEY}"`],
    ] as const
  ) {
    using files = new Files({ [name]: text });
    assertThrows(() => loadConfig({ env: {}, path: files.root }), ConfigError, why);
  }
});

Deno.test("loadConfig joins the revocations of all sources, and no source can clear them", () => {
  const key = "distributed.comm.tls.revoked";
  const lists = ["[aa, bb]", "[bb, cc]", "[]", "null"];
  using files = new Files(Object.fromEntries(lists.map((list, at) => [`${at}.yaml`, `${key}: ${list}`])));
  const env = { DASK_DISTRIBUTED__COMM__TLS__REVOKED: "['dd']" };
  const config = loadConfig({ env, path: files.root, settings: { [key]: ["ee"] } });
  assertEquals(config.get(key), ["aa", "bb", "cc", "dd", "ee"]);
  assertEquals(new Config().with({ [key]: "aa" }).with({ [key]: ["bb"] }).get(key), "aa");
});

Deno.test("loadConfig reads UTF-16 with a BOM, and names garbled values and no-break spaces", () => {
  using files = new Files({});
  const read = (bytes: Uint8Array) => {
    Deno.writeFileSync(files.path("a.yaml"), bytes);
    return loadConfig({ env: {}, path: files.root }).get("temporary-directory");
  };
  const text = "temporary-directory: /home/zoë\r\n";
  for (const marked of [text, `\ufeff${text}`]) assertEquals(read(Buffer.from(marked)), "/home/zoë");
  const wide = Buffer.from(`\ufeff${text}`, "utf16le");
  for (const bytes of [wide, Buffer.from(wide).swap16()]) {
    assertEquals(read(bytes), "/home/zoë");
    assertThrows(() => read(bytes.subarray(2)), ConfigError, "UTF-16 without a byte order mark");
  }
  assertThrows(() => read(Buffer.from("a: 1\nb:\u00a02\nc: 3")), ConfigError, "Line 2 has a no-break space");
  assertEquals(read(Buffer.from("# zoë\ntemporary-directory: /x", "latin1")), "/x");
  assertThrows(
    () => read(Buffer.from(text, "latin1")),
    ConfigError,
    '"temporary-directory" is not valid UTF-8',
  );
});

Deno.test("loadConfig reads Python's Infinity, and does not take inherited defaults for consent", () => {
  const json = `{"temporary-directory": "/Infinity\\"NaN", "distributed": {"version": 2,
    "adaptive": {"maximum": Infinity}, "comm": {"default-scheme": "tcp"},
    "scheduler": {"worker-saturation": Infinity,
      "dashboard": {"bokeh-application": {"allow_websocket_origin": ["*"]}}}}}`;
  const config = loadConfig({ env: { DASK_INTERNAL_INHERIT_CONFIG: btoa(json) } });
  assertEquals(config.layers.flatMap(({ settings }) => leaves(settings)), [
    ["temporary-directory", '/Infinity"NaN'],
    ["distributed.scheduler.worker-saturation", Infinity],
  ]);
});

Deno.test("taskClientSettings passes the settings of clients through JSON, and no secrets", () => {
  const lease = "distributed.scheduler.locks.lease-timeout";
  const worker = new Config().with({
    [lease]: "4s",
    "distributed.comm.timeouts.connect": Infinity,
    "distributed.comm.tls.worker.key": "secret",
    "distributed.client.preload-argv": ["secret"],
    "distributed.nanny.environ.TOKEN": "secret",
  });
  const sent = JSON.stringify(taskClientSettings(worker));
  assertEquals(sent.includes("secret"), false);
  const config = taskClientConfig(JSON.parse(sent));
  assertEquals([config.seconds(lease), config.get("distributed.comm.timeouts.connect")], [4, Infinity]);
});

Deno.test("An error about a configuration file does not quote the private key in it", () => {
  const text = "distributed:\n  comm:\n    tls:\n      client:\n        key: |\n          BEGIN\n\tSECRET\n";
  using files = new Files({ "client.yaml": text });
  const malformed = assertThrows(() => configOf(files.path("client.yaml")), ConfigError, "at line 7");
  const notPath = assertThrows(() => configOf(text), ConfigError, "path of a file, not its contents");
  for (const error of [malformed, notPath]) assertNotMatch(Deno.inspect(error), /SECRET/);
});
