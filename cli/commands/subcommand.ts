/** Shared parts of the client's subcommands: common flags, argument parsing, and finding the scheduler. */

import { DEFAULT_PORT, formatAddress, parseAddress } from "../../comm/core/address.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import { defaultScheme } from "../../comm/core/plaintext_policy.ts";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import {
  type SchedulerLocation,
  schedulerLocation,
  SchedulerSearch,
} from "../../comm/core/scheduler_search.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { announceConfig } from "../../runtime/config/load.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import {
  durationMs,
  type Flags,
  helpText,
  type ParsedFlags,
  parseFlags,
  UsageError,
} from "../flags/flags.ts";
import { commandLine } from "../program/command_name.ts";
import { CONFIG_FLAGS, configFromFlags } from "../flags/config_flags.ts";
import { printText, type RunningRole } from "../program/run_as_process.ts";
import { SCHEDULER_FILE_FLAG, schedulerFromFlags } from "../flags/scheduler_address.ts";
import { securityFromFlags, TLS_FLAGS } from "../flags/security_flags.ts";

/** One command of the client. */
export interface Subcommand {
  /** One line for `--help`. */
  readonly about: string;
  /** Runs the command; rejects if it fails. A command that runs until interrupted returns a `RunningRole`. */
  readonly run: (args: readonly string[]) => Promise<RunningRole | void>;
}

/** Options of a command that sends a request to an address. */
export interface CommandTarget {
  /** Address to send the request to. */
  readonly address: Address;
  /** The scheduler file that the address was read from, if any. */
  readonly file?: string;
  /** Connection options. */
  readonly commOptions: CommOptions;
  /** Timeout for the whole command, in milliseconds. */
  readonly timeoutMs: number;
}

const FLAGS: Flags = {
  ...TLS_FLAGS,
  ...CONFIG_FLAGS,
  ...SCHEDULER_FILE_FLAG,
  timeout: { type: "string", value: "TIME", help: "Give up after this time [10s]" },
  help: { type: "boolean", help: "Show this help and exit" },
};

/** Arguments specific to one subcommand. */
export interface CommandArguments {
  /** Additional flags. */
  readonly flags?: Flags;
  /** Name of the positional argument before ADDRESS, such as `"KEY"`. */
  readonly operand?: string;
  /**
   * Whether the operand may be left out. A single argument is then the address if it has a scheme or a port.
   */
  readonly isOperandOptional?: boolean;
  /** A flag that replaces the operand. Without it, the first argument is the operand, even an address. */
  readonly operandFlag?: string;
}

/** A {@linkcode CommandTarget} plus the subcommand's own arguments. */
export interface ParsedCommand extends CommandTarget {
  /** The positional argument before ADDRESS; `""` if there is none. */
  readonly operand: string;
  /** All parsed flags. */
  readonly flags: ParsedFlags;
}

/** Parses `[OPTIONS] [OPERAND] ADDRESS`. Returns `undefined` if it only printed help. */
export async function parseCommand(
  name: string,
  about: string,
  args: readonly string[],
  own: CommandArguments = {},
): Promise<ParsedCommand | undefined> {
  const known = { ...own.flags, ...FLAGS };
  const flags = parseFlags(args, known);
  if (flags.on["help"] === true) {
    const shown = own.isOperandOptional || own.operandFlag ? `[${own.operand}]` : own.operand;
    const positional = shown === undefined ? "ADDRESS" : `${shown} ADDRESS`;
    printText(helpText(`${commandLine(name)} [OPTIONS] ${positional}`, about, known));
    return undefined;
  }
  const mayBeLeftOut = own.operandFlag === undefined
    ? own.isOperandOptional
    : flags.text[own.operandFlag] !== undefined || flags.positional.length === 0;
  const isLeftOut = mayBeLeftOut && flags.positional.length <= 1 &&
    flags.positional.every((argument) => /:\/\/|:\d+$/.test(argument));
  const [operand, ...rest] = own.operand === undefined || isLeftOut
    ? ["", ...flags.positional]
    : flags.positional;
  if (operand === undefined) throw new UsageError(`${own.operand} is missing`);
  if (own.operandFlag === undefined && /^t(?:ls|cp):\/\//.test(operand)) {
    throw new UsageError(`"${operand}" is an address, but ${own.operand} must come before the address`);
  }
  const [address, more] = rest;
  if (more !== undefined) throw new UsageError(`"${more}" is not expected: ${name} takes only one address`);
  const config = configFromFlags(flags);
  announceConfig(config, "client");
  const timeoutMs = durationMs("timeout", flags.text["timeout"] ?? "10s");
  const requested = schedulerFromFlags(flags, config, address);
  const commOptions = await loadCommOptions(securityFromFlags("client", flags, config), "client", config);
  const place = schedulerLocation(
    requested,
    defaultScheme(commOptions.context !== undefined, config),
    config,
  );
  // Unreachable: `schedulerFromFlags` has already thrown for a missing address.
  if (place === undefined) throw new TypeError("The address of the scheduler is missing");
  const question = { commOptions, timeoutMs, operand, flags };
  if ("address" in place) return { ...question, address: withPort(place.address) };
  using search = searchFor(place, question);
  return { ...question, address: await search.locate(), file: place.file };
}

/** Starts looking for the scheduler at the command's address, or through its scheduler file. */
export function searchOf(question: CommandTarget): SchedulerSearch {
  const { address, file } = question;
  return searchFor(file === undefined ? { address, isPlainByDefault: false } : { file }, question);
}

function searchFor(
  place: SchedulerLocation,
  { commOptions, timeoutMs }: Pick<CommandTarget, "commOptions" | "timeoutMs">,
): SchedulerSearch {
  const logger = getLogger("distributed.client");
  return new SchedulerSearch(place, { commOptions, timeout: timeoutMs, platform: systemPlatform, logger });
}

function withPort(address: Address): Address {
  const { scheme, host, port } = parseAddress(address);
  return scheme === "inproc" ? address : formatAddress(scheme, host, port ?? DEFAULT_PORT);
}
