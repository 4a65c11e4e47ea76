/** The command line of the scheduler. */

import { parseAddress } from "../comm/core/address.ts";
import { checkOptions, withAbsolutePaths } from "../runtime/options/options.ts";
import { getLogger } from "../runtime/config/logging.ts";
import { SCHEDULER_OPTIONS, type SchedulerOptions } from "../scheduler/driver/options.ts";
import { SchedulerServer } from "../scheduler/scheduler_server.ts";
import { hasAuthority, seedTls } from "../security/live/tls_warm_up.ts";
import {
  durationMs,
  type Flags,
  helpText,
  parseFlags,
  protocolFrom,
  refusedFlag,
  wholeNumber,
} from "./flags/flags.ts";
import { commandLine } from "./program/command_name.ts";
import { CONFIG_FLAGS, roleConfigFromFlags } from "./flags/config_flags.ts";
import { hostFromFlags, INTERFACE_FLAG, readableAddress } from "./flags/host_flags.ts";
import { httpFlags, httpFromFlags } from "./flags/http_flags.ts";
import { PID_FILE_FLAG, withPidFile } from "./flags/pid_file.ts";
import { PRELOAD_FLAGS, preloadFromFlags } from "./flags/preload_flags.ts";
import { printText, type RunningRole, VERSION } from "./program/run_as_process.ts";
import { securityFromFlags, TLS_FLAGS } from "./flags/security_flags.ts";

/** The scheduler's flags, including Dask's unsupported ones. */
export const SCHEDULER_FLAGS: Flags = {
  host: {
    type: "string",
    value: "HOST",
    help: "Name or address to listen on [all interfaces; in plain text only this machine, see --protocol]",
    mayBeEmpty: true,
  },
  ...INTERFACE_FLAG,
  port: {
    type: "string",
    value: "PORT",
    help: "Port to listen on, 0 for any [as in the file of --config, else 8786]",
  },
  "contact-address": {
    type: "string",
    value: "ADDRESS",
    help: "Address to advertise, such as scheduler.example, if peers can't use the listen address",
  },
  protocol: {
    type: "string",
    value: "tcp|tls",
    help: "Scheme of the address [tls with certificates]; without them, tcp lets other machines connect",
  },
  ...TLS_FLAGS,
  "scheduler-file": {
    type: "string",
    value: "PATH",
    help: "File to write the address to, for workers and clients; needs --allow-write=PATH",
  },
  journal: {
    type: "string",
    value: "FILE",
    help: "File that lets jobs survive a restart of the scheduler; needs --allow-write for its folder",
  },
  record: {
    type: "string",
    value: "FILE",
    help: "File to record all events in, for debugging; needs --allow-write=FILE",
  },
  ...httpFlags("port 8787"),
  ...PRELOAD_FLAGS,
  ...CONFIG_FLAGS,
  "idle-timeout": { type: "string", value: "TIME", help: "Close after this time without tasks, such as 1h" },
  ...PID_FILE_FLAG,
  help: { type: "boolean", help: "Show this help and exit" },
  version: { type: "boolean", help: "Show the version and exit" },
  show: refusedFlag("boolean", "the log has the dashboard's address; open it in a browser"),
  jupyter: refusedFlag("boolean", "this scheduler has no Python"),
  "use-xheaders": refusedFlag("string", "client addresses are always taken from the connection", [
    "false",
    "f",
    "no",
    "n",
    "off",
    "0",
  ]),
};

const ABOUT = "Starts a scheduler and serves until SIGINT or SIGTERM.";

/** Starts a scheduler from a command line. Returns `undefined` after `--help` or `--version`. */
export async function startScheduler(
  args: readonly string[],
  signal?: AbortSignal,
): Promise<RunningRole | undefined> {
  const flags = parseFlags(args, SCHEDULER_FLAGS);
  if (flags.on["help"] === true) {
    return void printText(helpText(`${commandLine("scheduler")} [OPTIONS]`, ABOUT, SCHEDULER_FLAGS));
  }
  if (flags.on["version"] === true) return void printText(`${VERSION}\n`);
  const config = roleConfigFromFlags("scheduler", flags);
  const security = securityFromFlags("scheduler", flags, config);
  const host = hostFromFlags(flags);
  const { port, protocol, record, "idle-timeout": idleTimeout, "scheduler-file": schedulerFile } = flags.text;
  const { journal, "contact-address": contactAddress } = flags.text;
  const options: SchedulerOptions = {
    ...host !== undefined && { host },
    ...port !== undefined && { port: wholeNumber("port", port, 0, 65535) },
    ...protocol !== undefined && { protocol: protocolFrom(protocol) },
    ...contactAddress !== undefined && { contactAddress: readableAddress(contactAddress) },
    ...security !== undefined && { security },
    ...schedulerFile !== undefined && { schedulerFile },
    ...journal !== undefined && { journal },
    ...record !== undefined && { record },
    ...httpFromFlags(flags),
    ...preloadFromFlags(flags, flags.positional),
    config,
    ...signal !== undefined && { signal },
    ...idleTimeout !== undefined && { idleTimeout: durationMs("idle-timeout", idleTimeout) },
  };
  checkOptions("Scheduler.start", options, SCHEDULER_OPTIONS);
  const scheduler = await withPidFile(
    flags,
    () => SchedulerServer.start(withAbsolutePaths(options, SCHEDULER_OPTIONS)),
  );
  if (journal !== undefined && options.port === 0 && contactAddress === undefined) {
    getLogger("distributed.scheduler").warning(
      "Clients and workers wait only at this address, and --port 0 picks another at each start. " +
        `To continue their jobs, restart the scheduler with --port ${parseAddress(scheduler.address).port}`,
    );
  }
  // Warm up the TLS library, so that the first handshake is fast. Nothing needs to wait for the warm-up.
  if (hasAuthority(security, config)) void seedTls();
  return scheduler;
}
