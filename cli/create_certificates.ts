/**
 * The `dask certs` command, also the entry point `security/create`: creates a CA, and certificates and a
 * configuration file for each role of a cluster.
 *
 * @module
 */

import { isIP } from "node:net";
import {
  addressHostPort,
  DEFAULT_PORT,
  formatAddress,
  isWildcard,
  parseAddress,
  withBrackets,
} from "../comm/core/address.ts";
import { toHex } from "../internal/bytes.ts";
import { messageOf } from "../internal/errors.ts";
import { needsDeno } from "../internal/js_runtime_compat.ts";
import { shellWord } from "../internal/shell_word.ts";
import { decodeTextFile } from "../internal/user_files.ts";
import { Authority, CA_LIFETIMES, type Pair } from "../security/material/certificate_authority.ts";
import { parseCertificate } from "../security/x509/certificate.ts";
import type { CertificateContent } from "../security/x509/issue_certificate.ts";
import { commandLine } from "./command_name.ts";
import {
  type Flags,
  helpText,
  type ParsedFlags,
  parseFlags,
  UsageError,
  valueFrom,
  wholeNumber,
} from "./flags.ts";
import { isRoleConfig, roleConfigText, withCredentials } from "./role_config_file.ts";
import { printText, VERSION } from "./run_as_process.ts";

const ROLES = ["scheduler", "worker", "client"] as const;
type Role = typeof ROLES[number];

const LOOPBACK = "127.0.0.1";

const FLAGS: Flags = {
  address: {
    type: "string",
    value: "HOST[:PORT]",
    help: "Where workers and clients reach the scheduler [127.0.0.1:8786]",
  },
  name: { type: "string", value: "NAME", help: "Name of the cluster in the certificates [dask]" },
  days: { type: "string", value: "N", help: "Days for which the certificates are valid [365]" },
  shared: { type: "boolean", help: "Create one pair for all roles, cluster.pem and cluster.key" },
  pair: {
    type: "string",
    value: "NAME",
    help: "Create only NAME.pem, .key and .yaml, signed by the CA in DIR",
  },
  role: { type: "string", value: "ROLE", help: "Role of --pair: scheduler, worker or client [NAME]" },
  uri: { type: "string", value: "URI", help: "URI in the certificate of --pair, such as a SPIFFE id" },
  dns: { type: "string", value: "NAME", help: "DNS name in the certificate of --pair" },
  ip: { type: "string", value: "ADDRESS", help: "IP address in the certificate of --pair" },
  force: { type: "boolean", help: "Replace existing files" },
  help: { type: "boolean", help: "Show this help and exit" },
  version: { type: "boolean", help: "Show the version and exit" },
};

const ABOUT = "Makes a CA, and a certificate, key and configuration file for each role, in the folder DIR.";

/** Parses the command line and writes the certificate files. */
export async function createCertificates(args: readonly string[]): Promise<undefined> {
  const flags = parseFlags(args, FLAGS);
  if (flags.on["help"] === true) {
    return void printText(helpText(`${commandLine("certs")} [OPTIONS] DIR`, ABOUT, FLAGS));
  }
  if (flags.on["version"] === true) return void printText(`${VERSION}\n`);
  needsDeno("security/create");
  const [folder, more] = flags.positional;
  if (folder === undefined) {
    throw new UsageError("the output folder for the certificates is missing, such as certs");
  }
  if (more !== undefined) throw new UsageError(`"${more}" is not expected: give only one folder`);
  const days = wholeNumber("days", flags.text["days"] ?? "365", 1, 36_500);
  const force = flags.on["force"] === true;
  const wanted = wantedPair(flags);
  const address = valueFrom("address", flags.text["address"] ?? LOOPBACK, schedulerAddress);
  checkPermissions(folder);
  if (wanted !== undefined) {
    const authority = await authorityOf(folder, days);
    const pair = await makePair(authority, wanted);
    const files = [...filesOf(wanted.name, pair), ...await configOfPair(folder, wanted, pair)];
    await writeFiles(folder, files, force);
    printText(pairSummary(folder, wanted, files, authority.validTo));
    return;
  }
  const pairs = flags.on["shared"] === true ? SHARED : PER_ROLE;
  const files = await makeFiles(flags.text["name"] ?? "dask", days, pairs, address);
  const foreign = await foreignConfigs(folder);
  const written = files.filter(({ name }) => !foreign.some((role) => name === `${role}.yaml`));
  await writeFiles(folder, written, force);
  printText(summary(folder, { days, address, pairs, foreign }));
}

/** Returns the roles whose `.yaml` in `folder` is a file of the user, such as a Kubernetes manifest. */
async function foreignConfigs(folder: string): Promise<Role[]> {
  const foreign: Role[] = [];
  for (const role of ROLES) {
    const file = path(folder)(`${role}.yaml`);
    if (await exists(file) && !isRoleConfig(decodeTextFile(await Deno.readFile(file)))) foreign.push(role);
  }
  return foreign;
}

/** Completes a host, with or without a scheme and a port, to the address of a scheduler. */
function schedulerAddress(text: string): string {
  const { scheme, host, port = DEFAULT_PORT } = parseAddress(withBrackets(text), "tls");
  const isHost = !isWildcard(host) && (isIP(host) !== 0 || /^[\w.-]+$/.test(host));
  if (scheme === "tls" && isHost && port !== 0) return formatAddress(scheme, host, port);
  throw new Error(`workers can't connect to "${text}" over TLS: give the scheduler's host, such as 10.0.0.5`);
}

/** Base name of the certificate and key files of each role. */
type Pairs = Readonly<Record<Role, string>>;

const PER_ROLE: Pairs = { scheduler: "scheduler", worker: "worker", client: "client" };
const SHARED: Pairs = { scheduler: "cluster", worker: "cluster", client: "cluster" };

/** Subject alternative names of a certificate. */
type Names = Required<Pick<CertificateContent, "dnsNames" | "ipAddresses" | "uris">>;

interface WantedPair {
  readonly name: string;
  readonly role: Role;
  readonly names: Names;
}

/**
 * Returns the host names for a server's certificate. This package's roles only check the CA, but curl,
 * browsers and Prometheus also verify the host name.
 */
function namesOfPlace(name: string, hosts: readonly string[] = []): Names {
  return {
    dnsNames: [...new Set([name, "localhost", ...hosts.filter((host) => isIP(host) === 0)])],
    ipAddresses: [...new Set([LOOPBACK, "::1", ...hosts.filter((host) => isIP(host) !== 0)])],
    uris: [],
  };
}

function wantedPair({ text, on }: ParsedFlags): WantedPair | undefined {
  const { pair: name, role = name, uri, dns, ip } = text;
  if (name === undefined) {
    for (const flag of ["role", "uri", "dns", "ip"]) {
      if (text[flag] !== undefined) {
        throw new UsageError(`--${flag} applies only when creating a single certificate: add --pair NAME`);
      }
    }
    return undefined;
  }
  for (const flag of ["address", "name", "shared"]) {
    if ((text[flag] ?? on[flag]) !== undefined) {
      throw new UsageError(`--${flag} applies only when creating a new CA, but --pair uses the existing CA`);
    }
  }
  if (!/^[\w.-]+$/.test(name) || name.toLowerCase() === "ca") {
    throw new UsageError(
      `--pair must be a file name other than "ca" that has only letters, digits, ".", "_" and "-", not "${name}"`,
    );
  }
  const known = ROLES.find((one) => one === role);
  if (known === undefined) {
    throw new UsageError(
      `--role must be scheduler, worker or client${
        role === name ? "" : `, not "${role}"`
      }: give the role that will use the certificate "${name}"`,
    );
  }
  if (ip !== undefined && isIP(ip) === 0) throw new UsageError(`--ip must be an IP address, not "${ip}"`);
  if (uri !== undefined && !URL.canParse(uri)) {
    throw new UsageError(`--uri must be a URI, such as spiffe://example.org/worker, not "${uri}"`);
  }
  const list = (value: string | undefined): string[] => value === undefined ? [] : [value];
  return { name, role: known, names: { dnsNames: list(dns), ipAddresses: list(ip), uris: list(uri) } };
}

interface NewFile {
  readonly name: string;
  readonly text: string;
  readonly isSecret: boolean;
}

function filesOf(name: string, { cert, key }: Pair): NewFile[] {
  return [
    { name: `${name}.pem`, text: cert, isSecret: false },
    { name: `${name}.key`, text: key, isSecret: true },
  ];
}

async function makeFiles(name: string, days: number, pairs: Pairs, address: string): Promise<NewFile[]> {
  // Add a random id to the CA's name, so that a new CA can be told apart from an old one.
  const id = toHex(crypto.getRandomValues(new Uint8Array(3)));
  const authority = await Authority.make([["O", name], ["CN", `${name} CA ${id}`]], days);
  const files = [filesOf("ca", { cert: authority.cert, key: await authority.key() })];
  for (const base of new Set(Object.values(pairs))) {
    const hosts = base === pairs.scheduler ? [addressHostPort(address).host] : [];
    const names = base === PER_ROLE.client ? {} : namesOfPlace(base, hosts);
    const pair = await authority.issue([["O", name], ["OU", base], ["CN", base]], names);
    const credentials = { "ca-file": authority.cert, ...pair };
    const configs = ROLES.filter((role) => pairs[role] === base).map((role) => ({
      name: `${role}.yaml`,
      // Rules can't distinguish roles that share a certificate.
      text: roleConfigText({ role, address, credentials, hasRules: pairs !== SHARED }),
      isSecret: true,
    }));
    files.push(filesOf(base, pair), configs);
  }
  return files.flat();
}

/** Loads the CA that an earlier run wrote to `folder`. */
async function authorityOf(folder: string, days: number): Promise<Authority> {
  const read = async (name: string): Promise<string> => {
    try {
      return await Deno.readTextFile(`${folder}/${name}`);
    } catch (cause) {
      throw new Error(
        `Cannot read "${folder}/${name}", which is needed for signing: make a CA first, without --pair`,
        { cause },
      );
    }
  };
  const [pem, key] = [await read("ca.pem"), await read("ca.key")];
  try {
    return await Authority.load(pem, key, days);
  } catch (cause) {
    throw new Error(`Cannot sign with "${folder}/ca.pem" and "${folder}/ca.key": ${messageOf(cause)}`, {
      cause,
    });
  }
}

async function makePair(
  authority: Authority,
  { name, role, names }: WantedPair,
): Promise<Pair> {
  const { subject: ca, extensions } = parseCertificate(authority.cert);
  const organization = ca.filter(([type]) => type === "O");
  // Omit the default host names (such as `localhost`) if the CA has name constraints, which may forbid them.
  const isPlace = role !== "client" && extensions.nameConstraints === undefined;
  const place = isPlace ? namesOfPlace(name) : undefined;
  const subject = [
    ...organization.map(([, value]) => ["O", value] as const),
    ["OU", role] as const,
    ["CN", name] as const,
  ];
  const all = {
    dnsNames: [...names.dnsNames, ...place?.dnsNames ?? []],
    ipAddresses: [...names.ipAddresses, ...place?.ipAddresses ?? []],
    uris: names.uris,
  };
  return await authority.issue(subject, all);
}

/**
 * Returns the configuration file for a new or renewed pair: its earlier file, or else that of its role, with
 * the new credentials. Returns no file if the folder has neither, or if the user has written it.
 */
async function configOfPair(folder: string, { name, role }: WantedPair, pair: Pair): Promise<NewFile[]> {
  const at = path(folder);
  const model = at(`${await exists(at(`${name}.yaml`)) ? name : role}.yaml`);
  if (!await exists(model)) return [];
  const read = async (file: string) => decodeTextFile(await Deno.readFile(file));
  const text = withCredentials(await read(model), role, { "ca-file": await read(at("ca.pem")), ...pair });
  return text === undefined ? [] : [{ name: `${name}.yaml`, text, isSecret: true }];
}

function pairSummary(
  folder: string,
  { name, role }: WantedPair,
  files: readonly NewFile[],
  validTo: Date,
): string {
  const at = (file: string) => shellWord(path(folder)(file));
  const names = files.map((file) => file.name);
  const config = names.includes(`${name}.yaml`) ? `  --config ${at(`${name}.yaml`)}\nor\n` : "";
  return `Made ${names.join(", ")} in ${folder}, for a ${role}, until ${validTo.toISOString()}.

${config}  ${tlsFlags(folder, name)}
`;
}

/** Returns the flags that give a role the pair `name`. */
function tlsFlags(folder: string, name: string): string {
  const at = (file: string) => shellWord(path(folder)(file));
  return `--tls-ca-file ${at("ca.pem")} --tls-cert ${at(`${name}.pem`)} --tls-key ${at(`${name}.key`)}`;
}

function path(folder: string): (name: string) => string {
  return (name) => `${folder.replace(/\/+$/, "")}/${name}`;
}

/** Throws if the permission to read or write `folder` is missing. Never prompts the user for it. */
function checkPermissions(folder: string): void {
  const missing = (["read", "write"] as const)
    .filter((name) => Deno.permissions.querySync({ name, path: folder }).state !== "granted")
    .map((name) => `--allow-${name}=${folder}`);
  if (missing.length > 0) {
    throw new Error(`Cannot make certificates in "${folder}": add ${missing.join(" ")}`);
  }
}

async function writeFiles(folder: string, files: readonly NewFile[], force: boolean): Promise<void> {
  await Deno.mkdir(folder, { recursive: true });
  const present: string[] = [];
  for (const { name } of files) if (await exists(`${folder}/${name}`)) present.push(name);
  if (present.length > 0 && !force) {
    throw new Error(
      `Cannot make certificates in "${folder}": ${present.join(", ")} would be replaced; ` +
        `choose another folder, or add --force`,
    );
  }
  for (const { name, text, isSecret } of files) {
    const path = `${folder}/${name}`;
    // Delete an existing file first, because overwriting it would keep its old file mode.
    if (present.includes(name)) await Deno.remove(path);
    await Deno.writeTextFile(path, text, { createNew: true, mode: isSecret ? 0o600 : 0o644 });
  }
}

async function exists(path: string): Promise<boolean> {
  try {
    await Deno.lstat(path);
    return true;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

/** What was made for a new CA. */
interface Made {
  readonly days: number;
  readonly address: string;
  readonly pairs: Pairs;
  /** The roles that got no configuration file. */
  readonly foreign: readonly Role[];
}

/** Returns what a new CA's files are for, and the commands that start the cluster. */
function summary(folder: string, { days, address, pairs, foreign }: Made): string {
  const at = path(folder);
  const flagsOf = (role: Role) =>
    foreign.includes(role)
      ? `${role === "worker" ? `${shellWord(address)} ` : ""}${tlsFlags(folder, pairs[role])}`
      : `--config ${shellWord(at(`${role}.yaml`))}`;
  const security = {
    tlsCaFile: at("ca.pem"),
    tlsClientCert: at(`${pairs.client}.pem`),
    tlsClientKey: at(`${pairs.client}.key`),
  };
  const connect = foreign.includes("client")
    ? `${JSON.stringify(address)}, { security: ${JSON.stringify(security)} }`
    : `undefined, { config: ${JSON.stringify(at("client.yaml"))} }`;
  const kept = foreign.map((role) => `${role}.yaml was not written by this command, and is left as it is.\n`);
  const { host, port } = addressHostPort(address);
  const portFlag = port === DEFAULT_PORT ? "" : ` --port ${port}`;
  const machines = host === LOOPBACK
    ? "The address is this machine's. For a cluster on several machines, give --address HOST."
    : "Copy each file to the machines of its role.";
  return `Made certificates in ${folder}, for ${days === 1 ? "1 day" : `${days} days`}; the CA holds for ${
    days * CA_LIFETIMES
  } days.
Each role's .yaml file has all that the role needs to reach ${address}, including its secret key.
${kept.join("")}${machines}
ca.key signs more certificates: keep it off the machines of the cluster.

  ${commandLine("scheduler")} ${flagsOf("scheduler")}${portFlag}
  ${commandLine("worker")} ${flagsOf("worker")}

In a program:

  await using client = await Client.connect(${connect});
`;
}
