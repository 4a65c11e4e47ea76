import {
  assert,
  assertEquals,
  assertMatch,
  assertNotEquals,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import { X509Certificate } from "node:crypto";
import { Client, CommAuthError, loadConfig, Scheduler, Worker } from "../../mod.ts";
import { loadTlsContext } from "../../security/live/tls_context.ts";
import { type Certificate, parseCertificate } from "../../security/x509/certificate.ts";
import { identityOf } from "../../security/x509/identity.ts";
import { runToEnd } from "../support/processes.ts";

const ENTRY = new URL("../../security_create.ts", import.meta.url).href;

async function create(
  folder: string,
  ...args: string[]
): Promise<{ code: number; stdout: string; stderr: string }> {
  return await runToEnd({
    command: [
      Deno.execPath(),
      "run",
      "--no-prompt",
      `--allow-read=${folder}`,
      `--allow-write=${folder}`,
      ENTRY,
      ...args,
    ],
  });
}

async function inFolder(run: (folder: string) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "create-test-" });
  try {
    await run(folder);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("security/create generates working certificates for a whole cluster", async () => {
  await inFolder(async (folder) => {
    const { code, stdout, stderr } = await create(
      folder,
      `${folder}/certs`,
      "--name",
      "acme",
      "--days",
      "30",
    );
    assertEquals(code, 0, stderr);
    assertMatch(stdout, /worker --config .*certs\/worker\.yaml\n/);
    const at = (name: string) => `${folder}/certs/${name}`;
    const security = {
      tlsCaFile: at("ca.pem"),
      tlsSchedulerCert: at("scheduler.pem"),
      tlsSchedulerKey: at("scheduler.key"),
      tlsWorkerCert: at("worker.pem"),
      tlsWorkerKey: at("worker.key"),
      tlsClientCert: at("client.pem"),
      tlsClientKey: at("client.key"),
    };
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
    await using _worker = await Worker.start(scheduler.address, { nthreads: 1, security });
    await using client = await Client.connect(scheduler.address, { security });
    assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
    const { certificate } = await loadTlsContext(security, "worker");
    const days = (certificate.validTo.getTime() - Date.now()) / 86_400_000;
    assert(days > 29 && days <= 30, `${days} days`);
  });
});

Deno.test("security/create writes a self-contained configuration file for each role, with a role for each certificate", async () => {
  await inFolder(async (folder) => {
    await create(folder, folder);
    const file = (role: string) => `${folder}/${role}.yaml`;
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, config: file("scheduler") });
    await using _worker = await Worker.start(scheduler.address, { nthreads: 1, config: file("worker") });
    await using client = await Client.connect(scheduler.address, { config: file("client") });
    assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
    const grants = scheduler.links().flatMap(({ tls }) => tls?.peer.grant ?? []);
    assertEquals(new Set(grants.map(({ role }) => role)), new Set(["worker", "client"]));
    assert(grants.some(({ access }) => access === "administer"));
    const at = (name: string) => `${folder}/${name}`;
    const asWorker = {
      tlsCaFile: at("ca.pem"),
      tlsWorkerCert: at("client.pem"),
      tlsWorkerKey: at("client.key"),
    };
    await assertRejects(() => Worker.start(scheduler.address, { nthreads: 1, security: asWorker }));
    // One pair for all can't be told apart.
    await create(folder, `${folder}/shared`, "--shared");
    assertEquals(setting(`${folder}/shared/worker.yaml`, "authorization"), undefined);
  });
});

/** Returns a TLS setting of a configuration file. */
function setting(path: string, name: string): unknown {
  return loadConfig({ path, env: {} }).get(`distributed.comm.tls.${name}`) ?? undefined;
}

Deno.test("security/create --address goes into the files, the scheduler's certificate and the printed commands", async () => {
  await inFolder(async (folder) => {
    const certs = `${folder}/my certs`;
    const { stdout, stderr } = await create(folder, certs, "--address", "[fd00::5]:9000");
    assertStringIncludes(stdout, `/scheduler --config '${certs}/scheduler.yaml'\n`, stderr);
    const config = loadConfig({ path: `${certs}/worker.yaml`, env: {} });
    assertEquals(config.text("scheduler-address"), "tls://[fd00::5]:9000");
    assertEquals(setting(`${certs}/worker.yaml`, "scheduler.key"), undefined);
    await openssl("verify", "-verify_ip", "fd00::5", "-CAfile", `${certs}/ca.pem`, `${certs}/scheduler.pem`);
    for (const address of ["0.0.0.0", "tcp://head"]) {
      const refused = await create(folder, folder, "--address", address);
      assertEquals(refused.code, 2);
      assertMatch(refused.stderr, /--address: workers can't connect to/);
    }
  });
});

Deno.test("security/create --pair renews the credentials in a role's file, and keeps the user's settings", async () => {
  await inFolder(async (folder) => {
    await create(folder, folder);
    const file = `${folder}/worker.yaml`;
    const forTasks = /^ +client:\n[^]*END PRIVATE KEY-+\n/m.exec(
      await Deno.readTextFile(`${folder}/client.yaml`),
    );
    const edited = `${await Deno.readTextFile(file)}      ciphers: ECDHE+AESGCM\n${forTasks}`;
    await Deno.writeTextFile(file, `\ufeff${edited.replaceAll("\n", "\r\n")}`);
    await create(folder, folder, "--pair", "worker", "--force");
    assertEquals(setting(file, "worker.key"), await Deno.readTextFile(`${folder}/worker.key`));
    assertEquals(setting(file, "ciphers"), "ECDHE+AESGCM");
    assertEquals(setting(file, "client.key"), await Deno.readTextFile(`${folder}/client.key`));

    await create(folder, folder, "--pair", "ann", "--role", "client");
    assertEquals(setting(`${folder}/ann.yaml`, "client.cert"), await Deno.readTextFile(`${folder}/ann.pem`));

    const own = "distributed: {comm: {tls: {ca-file: ca.pem}}}\n";
    await Deno.writeTextFile(file, own);
    assertEquals((await create(folder, folder, "--pair", "worker", "--force")).code, 0);
    assertEquals(await Deno.readTextFile(file), own);
  });
});

Deno.test("security/create generates a CA that outlives the certificates it issues and can't sign other CAs", async () => {
  await inFolder(async (folder) => {
    const read = async (name: string) => parseCertificate(await Deno.readTextFile(`${folder}/${name}.pem`));
    const dayMs = 86_400_000;
    assertMatch(
      (await create(folder, folder, "--days", "1")).stdout,
      /, for 1 day; the CA holds for 10 days\./,
    );
    const ca = await read("ca");
    assertEquals([ca.extensions.isCa, ca.extensions.pathLength], [true, 0]);
    assertEquals(ca.validTo.getTime() - (await read("worker")).validTo.getTime(), 9 * dayMs);
    await create(folder, folder, "--pair", "worker", "--force", "--days", "90");
    assertEquals(ca.validTo.getTime() - (await read("worker")).validTo.getTime(), dayMs);
  });
});

Deno.test("security/create makes keys readable only by their owner", async () => {
  await inFolder(async (folder) => {
    await create(folder, folder);
    for (
      const name of [
        "ca.key",
        ...["scheduler", "worker", "client"].flatMap((role) => [`${role}.key`, `${role}.yaml`]),
      ]
    ) {
      const { mode } = await Deno.stat(`${folder}/${name}`);
      if (mode !== null) assertEquals(mode & 0o777, 0o600, name);
    }
  });
});

Deno.test("security/create overwrites files only with --force, and overwritten keys stay private", async () => {
  await inFolder(async (folder) => {
    await Deno.writeTextFile(`${folder}/worker.key`, "mine", { mode: 0o644 });
    const refused = await create(folder, folder);
    assertEquals(refused.code, 1);
    assertMatch(refused.stderr, /worker\.key would be replaced; choose another folder, or add --force/);
    assertEquals([...Deno.readDirSync(folder)].length, 1);
    const forced = await create(folder, folder, "--force");
    assertEquals(forced.code, 0, forced.stderr);
    assertNotEquals(await Deno.readTextFile(`${folder}/worker.key`), "mine");
    const { mode } = await Deno.stat(`${folder}/worker.key`);
    if (mode !== null) assertEquals(mode & 0o777, 0o600);
  });
});

Deno.test("security/create keeps a .yaml file that it did not write, with or without --force", async () => {
  await inFolder(async (folder) => {
    const [file, manifest] = [`${folder}/worker.yaml`, "kind: Deployment\n"];
    await Deno.writeTextFile(file, manifest);
    for (const flags of [[], ["--force"]]) {
      const { code, stdout, stderr } = await create(folder, folder, ...flags);
      assertEquals([code, await Deno.readTextFile(file)], [0, manifest], stderr);
      assertMatch(stdout, /worker\.yaml was not written by this command/);
      assertMatch(stdout, /worker tls:\S+ --tls-ca-file \S+ --tls-cert \S+worker\.pem --tls-key /);
      const key = await Deno.readTextFile(`${folder}/client.key`);
      assertEquals(setting(`${folder}/client.yaml`, "client.key"), key);
    }
  });
});

Deno.test("security/create names a missing permission or argument", async () => {
  await inFolder(async (folder) => {
    const { code, stderr } = await runToEnd({
      command: [Deno.execPath(), "run", "--no-prompt", `--allow-read=${folder}`, ENTRY, folder],
    });
    assertEquals(code, 1);
    assertMatch(stderr, /add --allow-write=/);
    assertEquals((await create(folder)).code, 2);
    assertEquals((await create(folder, folder, "--days", "0")).code, 2);
    assertEquals(
      (await create(folder, folder, "--pair", "w", "--role", "worker", "--uri", "no uri")).code,
      2,
    );
  });
});

async function openssl(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runToEnd({ command: ["openssl", ...args] });
  assertEquals(code, 0, stderr);
  return stdout;
}

Deno.test("security/create generates certificates that pass OpenSSL's strict RFC 5280 checks", async () => {
  await inFolder(async (folder) => {
    await create(folder, folder);
    for (const role of ["scheduler", "worker", "client"]) {
      const pem = `${folder}/${role}.pem`;
      assertMatch(await openssl("verify", "-x509_strict", "-CAfile", `${folder}/ca.pem`, pem), /: OK$/m);
    }
  });
});

Deno.test("security/create includes the local host's names, so that curl and browsers accept the local dashboard", async () => {
  await inFolder(async (folder) => {
    await create(folder, folder);
    await create(folder, folder, "--pair", "far", "--role", "scheduler", "--ip", "10.0.0.5");
    await create(folder, folder, "--pair", "far6", "--role", "worker", "--ip", "fd00::5");
    const accept = async (name: string, ...at: string[]) => {
      const ca = `${folder}/ca.pem`;
      assertMatch(await openssl("verify", ...at, "-CAfile", ca, `${folder}/${name}.pem`), /: OK$/m);
    };
    for (const role of ["scheduler", "worker"]) {
      await accept(role, "-verify_ip", "127.0.0.1", "-verify_hostname", "localhost");
      await accept(role, "-verify_ip", "::1", "-verify_hostname", role);
    }
    await accept("far", "-verify_ip", "10.0.0.5", "-verify_hostname", "far");
    await accept("far6", "-verify_ip", "fd00::5");
    const client = parseCertificate(await Deno.readTextFile(`${folder}/client.pem`));
    assertEquals(client.extensions.names, [], "a client is no place");
    assertMatch(
      (await create(folder, folder, "--pair", "x", "--role", "worker", "--ip", "x")).stderr,
      /--ip/,
    );
  });
});

Deno.test("security/create --shared generates one certificate and key for all roles of a cluster", async () => {
  await inFolder(async (folder) => {
    const { code, stderr } = await create(folder, folder, "--shared");
    assertEquals(code, 0, stderr);
    assertEquals([...Deno.readDirSync(folder)].map(({ name }) => name).sort(), [
      "ca.key",
      "ca.pem",
      "client.yaml",
      "cluster.key",
      "cluster.pem",
      "scheduler.yaml",
      "token-issuer.key",
      "token-issuer.pem",
      "worker-issuer.key",
      "worker-issuer.pem",
      "worker.yaml",
    ]);
    const [cert, key] = [`${folder}/cluster.pem`, `${folder}/cluster.key`];
    assertEquals(setting(`${folder}/worker.yaml`, "worker.cert"), await Deno.readTextFile(cert));
    const security = {
      tlsCaFile: `${folder}/ca.pem`,
      tlsSchedulerCert: cert,
      tlsSchedulerKey: key,
      tlsWorkerCert: cert,
      tlsWorkerKey: key,
      tlsClientCert: cert,
      tlsClientKey: key,
    };
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
    await using _worker = await Worker.start(scheduler.address, { nthreads: 1, security });
    await using client = await Client.connect(scheduler.address, { security });
    assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
  });
});

Deno.test("security/create --pair signs another certificate with the existing CA, which rules can distinguish from the others", async () => {
  await inFolder(async (folder) => {
    const at = (name: string) => `${folder}/${name}`;
    await create(folder, folder, "--days", "30");
    const uri = "spiffe://acme/worker/2";
    const args = ["--pair", "worker-2", "--role", "worker", "--uri", uri, "--dns", "w2.acme.example"];
    const { code, stdout, stderr } = await create(folder, folder, ...args, "--days", "90");
    assertEquals(code, 0, stderr);
    assertMatch(stdout, /--tls-cert .*worker-2\.pem --tls-key .*worker-2\.key/);
    assertMatch(
      await openssl("verify", "-x509_strict", "-CAfile", at("ca.pem"), at("worker-2.pem")),
      /: OK$/m,
    );
    const made = parseCertificate(await Deno.readTextFile(at("worker-2.pem")));
    assertEquals(made.subject, [["O", "dask"], ["OU", "worker"], ["CN", "worker-2"]]);
    assertEquals([made.extensions.uris, made.extensions.dnsNames[0]], [[uri], "w2.acme.example"]);
    const { mode } = await Deno.stat(at("worker-2.key"));
    if (mode !== null) assertEquals(mode & 0o777, 0o600);

    const authorization = {
      rules: [{ ou: "scheduler", role: "scheduler" }, { uri: "spiffe://acme/worker/*", role: "worker" }],
    } as const;
    const security = (worker: string) => ({
      tlsCaFile: at("ca.pem"),
      tlsSchedulerCert: at("scheduler.pem"),
      tlsSchedulerKey: at("scheduler.key"),
      tlsWorkerCert: at(`${worker}.pem`),
      tlsWorkerKey: at(`${worker}.key`),
      authorization,
    });
    await using scheduler = await Scheduler.start({
      host: "127.0.0.1",
      port: 0,
      security: security("worker"),
    });
    await using _worker = await Worker.start(scheduler.address, {
      nthreads: 1,
      security: security("worker-2"),
    });
    await assertRejects(
      () => Worker.start(scheduler.address, { nthreads: 1, security: security("worker") }),
      CommAuthError,
    );
    assertEquals(scheduler.identity().nWorkers, 1);
  });
});

Deno.test("security/create --pair --force renews a certificate and key, and leaves the CA unchanged", async () => {
  await inFolder(async (folder) => {
    await create(folder, folder);
    const read = (name: string) => Deno.readTextFile(`${folder}/${name}`);
    const [ca, cert, key] = await Promise.all([read("ca.pem"), read("client.pem"), read("client.key")]);
    const refused = await create(folder, folder, "--pair", "client");
    assertEquals(refused.code, 1);
    assertMatch(refused.stderr, /client\.pem, client\.key, client\.yaml would be replaced/);
    assertEquals((await create(folder, folder, "--pair", "client", "--force")).code, 0);
    assertEquals(await read("ca.pem"), ca);
    assertNotEquals(await read("client.pem"), cert);
    assertNotEquals(await read("client.key"), key);
    assertMatch(await openssl("verify", "-CAfile", `${folder}/ca.pem`, `${folder}/client.pem`), /: OK$/m);
  });
});

/** Runs the command, which must succeed, and returns the certificate `name` of the folder. */
async function made(folder: string, name: string, ...args: string[]): Promise<Certificate> {
  const { code, stderr } = await create(folder, folder, ...args);
  assertEquals(code, 0, stderr);
  return parseCertificate(await Deno.readTextFile(`${folder}/${name}.pem`));
}

Deno.test("security/create --pair --force keeps a certificate's names, except those that flags replace", async () => {
  await inFolder(async (folder) => {
    const scheduler = await made(folder, "scheduler", "--address", "[fd00::5]");
    assertEquals(
      identityOf(await made(folder, "scheduler", "--pair=scheduler", "--force")),
      identityOf(scheduler),
    );

    const pair = (...args: string[]) => made(folder, "ann", "--pair=ann", "--force", ...args);
    const uri = "spiffe://acme/analyst/ann";
    const first = await pair("--role=client", `--uri=${uri}`, "--dns=a.example", "--ip=10.0.0.5");
    assertEquals(identityOf(await pair("--role=client")), identityOf(first));
    await Deno.remove(`${folder}/ann.pem`); // ann.yaml has the certificate too
    assertEquals(identityOf(await pair()), identityOf(first));
    const { extensions } = await pair("--dns=b.example,c.example");
    assertEquals([extensions.uris, extensions.dnsNames], [[uri], ["b.example", "c.example"]]);
    assertEquals((await pair("--role=worker")).subject, [["O", "dask"], ["OU", "worker"], ["CN", "ann"]]);
  });
});

Deno.test("security/create refuses to renew a certificate that a rule knows by its fingerprint", async () => {
  await inFolder(async (folder) => {
    await made(folder, "client");
    const [file, before] = [`${folder}/scheduler.yaml`, await Deno.readTextFile(`${folder}/client.pem`)];
    const rule = `- { fingerprint: "${
      new X509Certificate(before).fingerprint256
    }", role: client, access: observe }`;
    await Deno.writeTextFile(
      file,
      (await Deno.readTextFile(file)).replace(/( +)- \{ ou: client/, `$1${rule}\n$&`),
    );
    for (const flags of [["--pair=client"], []]) {
      const { code, stderr } = await create(folder, folder, "--force", ...flags);
      assertEquals([code, await Deno.readTextFile(`${folder}/client.pem`)], [1, before]);
      assertMatch(stderr, /matches it by its fingerprint/);
    }
  });
});

Deno.test("security/create --pair --force keeps a subject that another tool wrote, or refuses", async () => {
  await inFolder(async (folder) => {
    await create(folder, folder);
    const key = [
      "-newkey",
      "ec",
      "-pkeyopt",
      "ec_paramgen_curve:P-256",
      "-nodes",
      "-keyout",
      `${folder}/bob.key`,
    ];
    const write = (...names: string[]) =>
      openssl("req", "-x509", ...key, "-out", `${folder}/bob.pem`, ...names);
    const renew = ["--pair=bob", "--role=client", "--force"];
    await write("-subj", "/OU=analysts/CN=Bob");
    assertEquals((await made(folder, "bob", ...renew)).subject, [["OU", "analysts"], ["CN", "Bob"]]);
    await write("-subj", "/CN=Bob", "-addext", "subjectAltName=email:bob@acme.example");
    const { code, stderr } = await create(folder, folder, ...renew);
    assertEquals(code, 1);
    assertMatch(stderr, /Cannot renew ".*bob\.pem": it has a name that this command can't write.* delete/);
  });
});

Deno.test("security/create --force makes a new CA, and keeps the address, the names and edited files", async () => {
  await inFolder(async (folder) => {
    const read = (name: string) => Deno.readTextFile(`${folder}/${name}`);
    const scheduler = await made(folder, "scheduler", "--address=head.example:9000", "--name=acme");
    const worker = await made(folder, "worker", "--pair=worker", "--uri=spiffe://acme/w", "--force");
    const [file, ca] = [`${folder}/scheduler.yaml`, await read("ca.pem")];
    await Deno.writeTextFile(
      file,
      (await read("scheduler.yaml")).replace("access: administer", "access: observe"),
    );
    const forTasks = /^ +client:\n[^]*END PRIVATE KEY-+\n/m.exec(await read("client.yaml"));
    await Deno.writeTextFile(`${folder}/worker.yaml`, `${forTasks}`, { append: true });
    const address = () => loadConfig({ path: `${folder}/client.yaml`, env: {} }).text("scheduler-address");

    assertEquals(identityOf(await made(folder, "scheduler", "--force")), identityOf(scheduler));
    assertEquals(identityOf(parseCertificate(await read("worker.pem"))), identityOf(worker));
    assertNotEquals(await read("ca.pem"), ca);
    assertEquals([setting(file, "ca-file"), address()], [await read("ca.pem"), "tls://head.example:9000"]);
    assertEquals(setting(`${folder}/worker.yaml`, "client.cert"), await read("client.pem"));

    const moved = await made(folder, "scheduler", "--force", "--address=next.example", "--name=other");
    assertEquals([moved.subject[0], address()], [["O", "other"], "tls://next.example:8786"]);
    assert(moved.extensions.dnsNames.includes("next.example"));
    const refused = await create(folder, folder, "--force", "--shared");
    assertMatch(refused.stderr, /scheduler\.yaml" was edited/);
    assertStringIncludes(await read("scheduler.yaml"), "access: observe }");
  });
});

Deno.test("security/create --force renews the one pair of a folder that was --shared", async () => {
  await inFolder(async (folder) => {
    await create(folder, folder, "--shared");
    const read = () => Deno.readTextFile(`${folder}/cluster.pem`);
    for (const hasRoleFiles of [true, false]) {
      const earlier = await read();
      if (!hasRoleFiles) await Deno.remove(`${folder}/scheduler.yaml`);
      await made(folder, "cluster", "--force");
      assertNotEquals(await read(), earlier);
      assertEquals(setting(`${folder}/worker.yaml`, "worker.cert"), await read());
    }
    await made(folder, "worker", "--pair=worker", "--force");
    await made(folder, "cluster", "--force");
    assertEquals(
      [setting(`${folder}/worker.yaml`, "worker.cert"), setting(`${folder}/client.yaml`, "client.cert")],
      [await Deno.readTextFile(`${folder}/worker.pem`), await read()],
    );
  });
});

Deno.test("security/create --pair signs with the CA that matches the key during a CA rotation", async () => {
  await inFolder(async (folder) => {
    await create(folder, `${folder}/old`);
    await create(folder, `${folder}/new`);
    const read = (name: string) => Deno.readTextFile(`${folder}/${name}`);
    const [old, next] = [await read("old/ca.pem"), await read("new/ca.pem")];
    assertNotEquals(parseCertificate(old).subject, parseCertificate(next).subject);
    await Deno.writeTextFile(`${folder}/old/ca.pem`, old + next);
    await Deno.copyFile(`${folder}/new/ca.key`, `${folder}/old/ca.key`);
    const { code, stderr } = await create(folder, `${folder}/old`, "--pair", "worker", "--force");
    assertEquals(code, 0, stderr);
    assertMatch(
      await openssl("verify", "-x509_strict", "-CAfile", `${folder}/new/ca.pem`, `${folder}/old/worker.pem`),
      /: OK$/m,
    );
  });
});

Deno.test("security/create --pair rejects invalid requests, with the reason", async () => {
  await inFolder(async (folder) => {
    const attempt = async (code: number, said: RegExp, ...args: string[]): Promise<void> => {
      const ended = await create(folder, folder, ...args);
      assertEquals(ended.code, code, ended.stderr);
      assertMatch(ended.stderr, said);
    };
    await attempt(
      1,
      /Cannot read ".*ca\.pem", which is needed for signing: make a CA first/,
      "--pair",
      "worker",
    );
    await attempt(
      2,
      /--role must be scheduler, worker or client: give the role that will use the certificate "x"/,
      "--pair",
      "x",
    );
    await attempt(2, /--role must be .*, not "nanny"/, "--pair", "x", "--role", "nanny");
    await attempt(2, /--pair must be a file name/, "--pair", "../x", "--role", "worker");
    await attempt(
      2,
      /--uri applies only when creating a single certificate: add --pair NAME/,
      "--uri",
      "spiffe://a/b",
    );
    await attempt(2, /--shared applies only when creating a new CA/, "--shared", "--pair", "worker");
    const rsa = ["-newkey", "rsa:2048", "-nodes", "-subj", "/CN=rsa"];
    await openssl("req", "-x509", ...rsa, "-keyout", `${folder}/ca.key`, "-out", `${folder}/ca.pem`);
    await attempt(1, /The CA's key is not an EC P-256 key/, "--pair", "worker");
    const ec = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=ec"];
    await openssl("req", "-x509", ...ec, "-keyout", `${folder}/ca.key`, "-out", `${folder}/other.pem`);
    await attempt(1, /The CA's key does not belong to its certificate/, "--pair", "worker");
    // What OpenSSL made serves as well, if it is of the right kind.
    await Deno.rename(`${folder}/other.pem`, `${folder}/ca.pem`);
    assertEquals((await create(folder, folder, "--pair", "worker")).code, 0);
    assertMatch(
      await openssl("verify", "-CAfile", `${folder}/ca.pem`, `${folder}/worker.pem`),
      /OK$/m,
    );
  });
});
