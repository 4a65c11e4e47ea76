/**
 * The `dask certs` command, also the entry point `security/create`: creates a CA, and certificates and a
 * configuration file for each role of a cluster.
 */

import { isIP } from "node:net";
import { addressHostPort, DEFAULT_PORT } from "../../comm/core/address.ts";
import { messageOf } from "../../internal/errors.ts";
import { needsDeno } from "../../internal/js_runtime_compat.ts";
import { shellWord } from "../../internal/shell_word.ts";
import {
  CA_LIFETIMES,
  CertificateAuthority,
  type Pair,
} from "../../security/material/certificate_authority.ts";
import { type ClientAccess, grantText } from "../../protocol/messages/types/access_grant.ts";
import { ACCESS_LEVELS, levelIn, withLevel } from "../../security/access_level.ts";
import { workerRoot } from "../../security/issuer_roots.ts";
import { type Certificate, parseCertificate } from "../../security/x509/certificate.ts";
import type { IssuerPairs } from "../../security/join/issuers.ts";
import {
  authorityOf,
  checkPermissions,
  exists,
  filesOf,
  type NewFile,
  path,
  readText,
  writeFiles,
} from "./certificate_folder.ts";
import { createIssuers, issuersOf, workerIssuerIn } from "./create_issuers.ts";
import { tlsSchedulerAddress } from "../flags/tls_scheduler_address.ts";
import {
  type AlternativeNames,
  type EarlierNames,
  keepingIdentity,
  type Names,
  namesOf,
  namesOfPlace,
  NO_NAMES,
  withAttribute,
  withGiven,
  withHost,
} from "./certificate_names.ts";
import { commandLine } from "../program/command_name.ts";
import {
  type Flags,
  helpText,
  type ParsedFlags,
  parseFlags,
  UsageError,
  valueFrom,
  wholeNumber,
} from "../flags/flags.ts";
import {
  addressIn,
  certificateIn,
  type Credentials,
  hasFingerprintRule,
  hasIssuers,
  isRoleConfig,
  ISSUERS,
  roleConfigText,
  withAddress,
  withCredentials,
  withIssuers,
} from "./role_config_file.ts";
import { printText, VERSION } from "../program/run_as_process.ts";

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
  access: {
    type: "string",
    value: "LEVEL",
    help: "Limit the client of --pair to observe, submit or administer",
  },
  uri: { type: "string", value: "URI", help: "URI in the certificate of --pair, such as a SPIFFE id" },
  dns: { type: "string", value: "NAME,…", help: "DNS names in the certificate of --pair" },
  ip: { type: "string", value: "ADDRESS,…", help: "IP addresses in the certificate of --pair" },
  issuers: { type: "boolean", help: "Create only the issuers for joining by token, with the CA in DIR" },
  force: { type: "boolean", help: "Replace existing certificates, and keep their names and settings" },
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
  const force = flags.on["force"] === true;
  if (flags.on["issuers"] === true) {
    const given = Object.keys({ ...flags.text, ...flags.on });
    const other = given.find((flag) =>
      flag !== "issuers" && flag !== "force" && (flags.text[flag] ?? flags.on[flag]) !== undefined
    );
    if (other !== undefined) throw new UsageError(`--${other} does not apply to --issuers`);
    checkPermissions(folder);
    return void await createIssuers(folder, force);
  }
  const days = wholeNumber("days", flags.text["days"] ?? "365", 1, 36_500);
  const wanted = wantedPair(flags);
  const { address: given, name } = flags.text;
  const address = given === undefined ? undefined : valueFrom("address", given, tlsSchedulerAddress);
  checkPermissions(folder);
  if (wanted !== undefined) await createPair(folder, wanted, days, force);
  else {
    const pairs = flags.on["shared"] === true ? SHARED : await earlierPairs(folder);
    await createAll(folder, { name, address, days, pairs }, force);
  }
}

/** Returns the pair that each role of a folder has: the shared one, or by default its own. */
async function earlierPairs(folder: string): Promise<Pairs> {
  const pairs = { ...PER_ROLE };
  const has = (name: string) => exists(path(folder)(`${name}.pem`));
  for (const role of ROLES) {
    const pem = certificateIn(await readText(folder, `${role}.yaml`) ?? "", role);
    const isShared = pem === undefined
      ? await has(SHARED[role]) && !await has(PER_ROLE[role])
      : isNamed(readCertificate(path(folder)(`${role}.yaml`), pem), SHARED[role]);
    if (isShared) pairs[role] = SHARED[role];
  }
  return pairs;
}

/** Creates or renews one certificate, with the folder's CA. */
async function createPair(folder: string, wanted: WantedPair, days: number, force: boolean): Promise<void> {
  const { name } = wanted;
  const earlier = await earlierNames(folder, name, `${name}.yaml`);
  const units = earlier?.subject.flatMap(([type, value]) => type === "OU" ? [value] : []) ?? [];
  const access = wanted.access ?? levelIn(wanted.names.uris) ?? levelIn(earlier?.uris ?? []);
  const role = wanted.role ?? (wanted.access && "client") ?? ROLES.find((one) => units.includes(one)) ??
    roleNamed(name, name);
  if (access !== undefined && role !== "client") {
    throw new UsageError(
      `Only a client has an access level, but "${name}" would be a ${role} with "${access}"`,
    );
  }
  const authority = await authorityOf(folder, days);
  const { subject: ca, extensions } = parseCertificate(authority.cert);
  // Omit the default host names (such as `localhost`) if the CA has name constraints, which may forbid them.
  const defaults = role !== "client" && extensions.nameConstraints === undefined
    ? namesOfPlace(name)
    : NO_NAMES;
  const organization = ca.flatMap(([type, value]) => type === "O" ? [["O", value] as const] : []);
  const base: Names = earlier ?? { subject: [...organization, ["OU", role], ["CN", name]], ...defaults };
  const given = withGiven(withAttribute(base, "OU", role, ROLES), wanted.names, defaults);
  const names = role === "scheduler" || name === SHARED.scheduler ? keepingIdentity(given, earlier) : given;
  const uris = access === undefined ? names.uris : withLevel(names.uris, access);
  const pair = await issue(authority, { ...names, uris }, days, () => workerIssuerIn(folder));
  const files = [...filesOf(name, pair), ...await configOfPair(folder, name, role, pair)];
  await writeFiles(folder, files, force);
  const owner = grantText({ role, access: access ?? "submit" });
  printText(
    pairSummary(
      folder,
      name,
      access === undefined ? `a ${role}` : owner,
      files,
      parseCertificate(pair.cert).validTo,
    ),
  );
}

/** Issues a certificate. An observer's is from the worker issuer, because Python's workers obey the CA's. */
async function issue(
  authority: CertificateAuthority,
  names: Names,
  days: number,
  workerIssuer: () => Promise<Pair>,
): Promise<Pair> {
  if (levelIn(names.uris) !== "observe") return await authority.issue(names.subject, names);
  const root = await workerRoot(await workerIssuer());
  const { cert, key } = await (await CertificateAuthority.load(root.cert, root.key, days)).issue(
    names.subject,
    names,
  );
  return { cert: cert + root.cert, key };
}

/** The flags for a new CA. Those that are undefined keep their values from the folder's files. */
interface WantedCluster {
  readonly name: string | undefined;
  readonly address: string | undefined;
  readonly days: number;
  readonly pairs: Pairs;
}

/** Creates a CA, and the certificates and configuration files of all roles. */
async function createAll(folder: string, wanted: WantedCluster, force: boolean): Promise<void> {
  const { days, pairs } = wanted;
  const texts = new Map<Role, string | undefined>();
  for (const role of ROLES) texts.set(role, await readText(folder, `${role}.yaml`));
  const earlierAddress = texts.values().map((text = "") => isRoleConfig(text) ? addressIn(text) : undefined)
    .find((one) => one !== undefined);
  const address = wanted.address ?? tlsSchedulerAddress(earlierAddress ?? LOOPBACK);
  const earlier = new Map<string, Names | undefined>();
  for (const role of ROLES) earlier.set(pairs[role], await earlierNames(folder, pairs[role], `${role}.yaml`));
  const name = wanted.name ?? earlier.get(pairs.scheduler)?.subject.find(([type]) => type === "O")?.[1] ??
    "dask";

  // Add a random id to the CA's name, so that a new CA can be told apart from an old one.
  const id = crypto.getRandomValues(new Uint8Array(3)).toHex();
  const authority = await CertificateAuthority.make([["O", name], ["CN", `${name} CA ${id}`]], days);
  const files = filesOf("ca", { cert: authority.cert, key: await authority.key() });
  // A scheduler that had no issuers does not begin to accept tokens.
  const before = texts.get("scheduler");
  const issuers = before === undefined || hasIssuers(before) ? await issuersOf(authority.cert) : undefined;
  const credentials = {} as Record<Role, Credentials>;
  for (const [base, kept] of earlier) {
    const defaults = base === PER_ROLE.client ? NO_NAMES : namesOfPlace(base);
    let names: Names = kept ?? { subject: [["O", name], ["OU", base], ["CN", base]], ...defaults };
    if (wanted.name !== undefined) names = withAttribute(names, "O", name);
    if (base === pairs.scheduler && (kept === undefined || wanted.address !== undefined)) {
      names = withHost(names, addressHostPort(address).host);
    }
    const pair = await issue(
      authority,
      names,
      days,
      async () => issuers?.pairs.worker ?? await workerIssuerIn(folder),
    );
    for (const file of filesOf(base, pair)) files.push(file);
    for (const role of ROLES) {
      if (pairs[role] === base) credentials[role] = { "ca-file": authority.cert, ...pair };
    }
  }

  for (const file of issuers?.files ?? []) files.push(file);

  const foreign: Role[] = [];
  for (const role of ROLES) {
    const text = configOfRole(
      folder,
      role,
      texts,
      credentials,
      { ...wanted, address, issuers: issuers?.pairs },
      wanted.address !== undefined,
    );
    if (text === undefined) foreign.push(role);
    else files.push({ name: `${role}.yaml`, text, isSecret: true });
  }
  await writeFiles(folder, files, force);
  printText(summary(folder, { days, address, pairs, foreign, issuers: issuers?.pairs }));
}

/**
 * Returns a role's file for a new CA, with all that the user has changed in the earlier one. Returns
 * undefined if that is the user's own, such as a Kubernetes manifest.
 *
 * @param texts The earlier files.
 * @param isMoved Whether `address` replaces the address in an earlier file.
 */
function configOfRole(
  folder: string,
  role: Role,
  texts: ReadonlyMap<Role, string | undefined>,
  credentials: Readonly<Record<Role, Credentials>>,
  { address, pairs, issuers }: Pick<Made, "address" | "pairs" | "issuers">,
  isMoved: boolean,
): string | undefined {
  // Rules can't distinguish roles that share a certificate.
  const hasRules = ROLES.every((one) => pairs[one] !== SHARED[one]);
  const completed = (text: string): string =>
    (role === "scheduler" && issuers && withIssuers(text, issuers)) || text;
  const fresh = (hasRules: boolean) =>
    completed(roleConfigText({ role, address, credentials: credentials[role], hasRules }));
  const earlier = texts.get(role);
  if (earlier === undefined) return fresh(hasRules);
  let text = isRoleConfig(earlier) ? withCredentials(earlier, role, credentials[role]) : undefined;
  if (text === undefined) return undefined;
  text = completed(text);
  const file = path(folder)(`${role}.yaml`);
  const wasShared = isNamed(readCertificate(file, certificateIn(earlier, role)), SHARED[role]);
  if (!wasShared && pairs[role] === SHARED[role]) {
    if (withAddress(text, address) === fresh(true)) return fresh(false);
    throw new Error(
      `Cannot make certificates in "${folder}": "${file}" was edited, and its rules can't be kept when roles ` +
        "begin to share a certificate. Leave out --shared, or choose another folder",
    );
  }
  // A worker's file may have a copy of the client's certificate, for its tasks.
  const copy = certificateIn(earlier, "client");
  if (copy !== undefined && copy === certificateIn(texts.get("client") ?? "", "client")) {
    text = withCredentials(text, "client", credentials.client) ?? text;
  }
  return isMoved ? withAddress(text, address) : text;
}

/**
 * Returns the names of the folder's certificate `name`, from its PEM file or else from the file `config`.
 * Returns undefined if there is none.
 */
async function earlierNames(folder: string, name: string, config: string): Promise<EarlierNames | undefined> {
  let file = path(folder)(`${name}.pem`);
  let certificate = readCertificate(file, await readText(folder, `${name}.pem`));
  if (certificate === undefined) {
    file = path(folder)(config);
    certificate = readCertificate(file, certificateIn(await readText(folder, config) ?? ""));
    if (certificate === undefined || !isNamed(certificate, name)) return undefined;
  }
  if (hasFingerprintRule(await readText(folder, "scheduler.yaml") ?? "", certificate)) {
    throw new Error(
      `Cannot renew "${file}": a rule in scheduler.yaml matches it by its fingerprint, so the new certificate ` +
        "would get the access of a later rule. Make that rule match a name, such as cn, and renew it then",
    );
  }
  const names = namesOf(certificate);
  if (names !== undefined) return names;
  throw new Error(
    `Cannot renew "${file}": it has a name that this command can't write, and that a rule may need. Renew it ` +
      "with the program that made it, or delete it to start with new names",
  );
}

function readCertificate(file: string, pem: string | undefined): Certificate | undefined {
  try {
    return pem === undefined ? undefined : parseCertificate(pem);
  } catch (cause) {
    const why = `its names can't be read (${
      messageOf(cause)
    }). Restore it, or delete it to start with new names`;
    throw new Error(`Cannot renew "${file}": ${why}`, { cause });
  }
}

function isNamed(certificate: Certificate | undefined, name: string): boolean {
  return certificate?.subject.some(([type, value]) => type === "CN" && value === name) ?? false;
}

/** Base name of the certificate and key files of each role. */
type Pairs = Readonly<Record<Role, string>>;

const PER_ROLE: Pairs = { scheduler: "scheduler", worker: "worker", client: "client" };
const SHARED: Pairs = { scheduler: "cluster", worker: "cluster", client: "cluster" };

/** The flags for one certificate. */
interface WantedPair {
  readonly name: string;
  readonly role: Role | undefined;
  readonly access: ClientAccess | undefined;
  readonly names: AlternativeNames;
}

function wantedPair({ text, on }: ParsedFlags): WantedPair | undefined {
  const { pair: name, role, uri, dns, ip } = text;
  if (name === undefined) {
    for (const flag of ["role", "access", "uri", "dns", "ip"]) {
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
  if (ISSUERS.some((issuer) => issuer === name.toLowerCase())) {
    throw new UsageError(`"${name}" is the name of an issuer: replace those with --issuers --force`);
  }
  const list = (value = ""): string[] =>
    value.split(",").map((one) => one.trim()).filter((one) => one !== "");
  const wrong = list(ip).find((one) => isIP(one) === 0);
  if (wrong !== undefined) throw new UsageError(`--ip must be an IP address, not "${wrong}"`);
  if (uri !== undefined && !URL.canParse(uri)) {
    throw new UsageError(`--uri must be a URI, such as spiffe://example.org/worker, not "${uri}"`);
  }
  const names = { dnsNames: list(dns), ipAddresses: list(ip), uris: uri === undefined ? [] : [uri] };
  const access = ACCESS_LEVELS.find((level) => level === text["access"]);
  if (access !== text["access"]) {
    throw new UsageError(`--access must be observe, submit or administer, not "${text["access"]}"`);
  }
  return { name, access, role: role === undefined ? undefined : roleNamed(role, name), names };
}

/** Returns the role that `text` names, for the certificate `name`. */
function roleNamed(text: string, name: string): Role {
  const role = ROLES.find((one) => one === text);
  if (role !== undefined) return role;
  throw new UsageError(
    `--role must be scheduler, worker or client${
      text === name ? "" : `, not "${text}"`
    }: give the role that will use the certificate "${name}"`,
  );
}

/**
 * Returns the configuration file for a new or renewed pair: its earlier file, or else that of its role, with
 * the new credentials. Returns no file if the folder has neither, or if the user has written it.
 */
async function configOfPair(folder: string, name: string, role: Role, pair: Pair): Promise<NewFile[]> {
  const model = await readText(folder, `${name}.yaml`) ?? await readText(folder, `${role}.yaml`) ?? "";
  const text = withCredentials(model, role, { "ca-file": await readText(folder, "ca.pem") ?? "", ...pair });
  return text === undefined ? [] : [{ name: `${name}.yaml`, text, isSecret: true }];
}

function pairSummary(
  folder: string,
  name: string,
  owner: string,
  files: readonly NewFile[],
  validTo: Date,
): string {
  const at = (file: string) => shellWord(path(folder)(file));
  const names = files.map((file) => file.name);
  const config = names.includes(`${name}.yaml`) ? `  --config ${at(`${name}.yaml`)}\nor\n` : "";
  return `Made ${names.join(", ")} in ${folder}, for ${owner}, until ${validTo.toISOString()}.

${config}  ${tlsFlags(folder, name)}
`;
}

/** Returns the flags that give a role the pair `name`. */
function tlsFlags(folder: string, name: string): string {
  const at = (file: string) => shellWord(path(folder)(file));
  return `--tls-ca-file ${at("ca.pem")} --tls-cert ${at(`${name}.pem`)} --tls-key ${at(`${name}.key`)}`;
}

/** What was made for a new CA. */
interface Made {
  readonly days: number;
  readonly address: string;
  readonly pairs: Pairs;
  /** The roles that got no configuration file. */
  readonly foreign: readonly Role[];
  /** The issuers for joining by token, if any were made. */
  readonly issuers: IssuerPairs | undefined;
}

/** Returns what a new CA's files are for, and the commands that start the cluster. */
function summary(folder: string, { days, address, pairs, foreign, issuers }: Made): string {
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
  const portFlag = port === DEFAULT_PORT || !foreign.includes("scheduler") ? "" : ` --port ${port}`;
  const machines = host === LOOPBACK
    ? "The address is this machine's. For a cluster on several machines, give --address HOST."
    : "Copy each file to the machines of its role.";
  const joining = issuers === undefined || foreign.includes("scheduler") ? "" : `
Or let a worker join with a token, and without worker.yaml:

  ${commandLine("token")} ${flagsOf("scheduler")} --output token
  ${commandLine("worker")} --join token
`;
  return `Made certificates in ${folder}, for ${days === 1 ? "1 day" : `${days} days`}; the CA holds for ${
    days * CA_LIFETIMES
  } days.
Each role's .yaml file has all that the role needs to reach ${address}, including its secret key.
${kept.join("")}${machines}
ca.key signs more certificates: keep it off the machines of the cluster.

  ${commandLine("scheduler")} ${flagsOf("scheduler")}${portFlag}
  ${commandLine("worker")} ${flagsOf("worker")}
${joining}
In a program:

  await using client = await Client.connect(${connect});
`;
}
