/** Validates a worker's address options, opens its listener, and determines the address that peers dial. */

import {
  addressHost,
  formatAddress,
  formatHostPort,
  isWildcard,
  parseAddress,
  splitAddress,
  withBrackets,
} from "../../comm/core/address.ts";
import type { Comm, Listener } from "../../comm/core/comm.ts";
import { AddressError } from "../../comm/core/errors.ts";
import { addressInUse } from "../../comm/core/listen.ts";
import { isLoopback, resolveAddress } from "../../comm/core/host_resolution.ts";
import { checkEncryption, type CommOptions } from "../../comm/core/connection_options.ts";
import {
  type DefaultScheme,
  defaultScheme,
  listenEndpoint,
  type Place,
  plainTextNotice,
} from "../../comm/core/plaintext_policy.ts";
import { seconds } from "../../comm/core/retry.ts";
import { type SchedulerLocation, schedulerLocation } from "../../comm/core/scheduler_search.ts";
import type { Config } from "../../runtime/config/config.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { TimeoutError, wrongArgument } from "../../internal/errors.ts";
import type { Server } from "../../comm/rpc/server.ts";
import { type Address, MessageError } from "../../protocol/messages/types/field_validators.ts";
import type { WorkerOptions } from "../driver/options.ts";
import { isPython } from "../../comm/core/handshake.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";

const logger = getLogger("distributed.worker");

/** The validated options that determine a worker's addresses. */
export interface AddressOptions {
  /** The scheduler's address, or the file that contains it. */
  readonly scheduler: SchedulerLocation;
  /** The worker's options. */
  readonly options: WorkerOptions;
  /** Options for the worker's connections. */
  readonly commOptions: CommOptions;
  /** The worker's configuration. */
  readonly config: Config;
}

/**
 * Validates the addresses in a worker's options before it connects (`distributed/cli/dask_worker.py`).
 *
 * @param address Address of the scheduler, if it was given.
 * @throws {TypeError} If no scheduler address or scheduler file is given.
 * @throws {AddressError} If an address cannot be parsed, or two options conflict.
 * @throws {SecurityError} If encryption is required and an address is unencrypted.
 * @throws {DistributedError} With code `PLAIN_TEXT`, if connections to other machines would be unencrypted
 * without the user having asked for that.
 */
export function checkAddresses(
  address: string | undefined,
  options: WorkerOptions,
  commOptions: CommOptions,
  config: Config,
): AddressOptions {
  const { protocol, schedulerFile } = options;
  const hasTls = commOptions.context !== undefined || commOptions.requireEncryption === true;
  const scheme = protocol === undefined ? defaultScheme(hasTls, config) : { name: protocol, isNamed: true };
  const scheduler = schedulerLocation({ address, schedulerFile }, scheme, config);
  if (scheduler === undefined) {
    throw wrongArgument("A worker needs the address of its scheduler, such as tls://10.0.0.5:8786");
  }
  if (options.schedulerSni !== undefined && commOptions.context === undefined) {
    throw wrongArgument('"schedulerSni" requires TLS: give certificates, or omit the option');
  }
  const addresses = { scheduler, options, commOptions, config };
  if (options.listenAddress === undefined) listenPlaceOf(addresses, 0);
  checkListenAndContact(options, commOptions);
  return addresses;
}

function checkListenAndContact(options: WorkerOptions, commOptions: CommOptions): void {
  const { listenAddress, contactAddress, host, port, protocol } = options;
  if (contactAddress !== undefined && listenAddress === undefined) {
    throw new AddressError(
      contactAddress,
      `A contact address, "${contactAddress}", requires a listen address`,
    );
  }
  if (listenAddress === undefined) return;
  if (host !== undefined || port !== undefined || protocol !== undefined) {
    throw new AddressError(
      listenAddress,
      `The listen address "${listenAddress}" already includes host, port and protocol: omit those options`,
    );
  }
  checkFullAddress("listen on", listenAddress, commOptions);
  if (contactAddress !== undefined) checkFullAddress("be reached at", contactAddress, commOptions);
}

function checkFullAddress(what: string, address: string, commOptions: CommOptions): void {
  splitAddress(address, { strict: true });
  const parsed = parseAddress(address);
  if (parsed.scheme === "inproc" || parsed.port === undefined) {
    throw new AddressError(address, `Cannot ${what} "${address}": it must have a host and a port`);
  }
  checkEncryption(what, address, parsed, commOptions);
}

/**
 * Returns the address that peers connect to: `contactAddress` with its host name resolved, or else the
 * listener's address.
 *
 * @throws {TimeoutError} If the name is not resolved within `deathTimeout`.
 */
export async function contactOf(listener: Listener, options: WorkerOptions, clock: Clock): Promise<Address> {
  const { contactAddress, signal, deathTimeout: timeout } = options;
  if (contactAddress === undefined) return listener.contactAddress;
  const timedOut = (ms: number) =>
    new TimeoutError(`Cannot resolve the host of "${contactAddress}": no answer within ${seconds(ms)}`);
  using deadline = new Deadline({ signal, timeout }, timedOut, clock);
  return await resolveAddress(contactAddress, deadline.signal);
}

/**
 * Returns the host that a worker listens on and announces, unless its options name one.
 *
 * @param comm The connection to the scheduler, before the registration.
 */
export async function defaultHost(
  comm: Comm,
  addresses: AddressOptions,
  signal: AbortSignal | undefined,
): Promise<string> {
  const { contactAddress, listenAddress = listenPlaceOf(addresses, 0, comm).address } = addresses.options;
  const { scheme, host } = parseAddress(listenAddress);
  // With another scheme than its scheduler's, the worker might be the first to offer plain text to the
  // network.
  const isOpen = contactAddress === undefined && isWildcard(host) && scheme !== "inproc" &&
    scheme === parseAddress(comm.peerAddress).scheme;
  return isOpen ? await announcedHost(comm, signal) : addressHost(comm.localAddress);
}

/**
 * Listens on the first free port of the range.
 *
 * @param comm The connection to the scheduler.
 * @param contactHost The host, unless the options name one. Default: the address of the interface that
 * reaches the scheduler.
 */
export async function listenForPeers(
  server: Server,
  comm: Comm,
  addresses: AddressOptions,
  contactHost: string = addressHost(comm.localAddress),
): Promise<Listener> {
  const { commOptions, config, options: { port = 0, listenAddress } } = addresses;
  if (listenAddress !== undefined) return await server.listen(listenAddress, { ...commOptions, contactHost });
  const [from, to] = typeof port === "number" ? [port, port] : port;
  for (let candidate = from;; candidate++) {
    const place = listenPlaceOf(addresses, candidate, comm, contactHost);
    try {
      const listener = await server.listen(place.address, { ...commOptions, contactHost });
      if (place.isPlainByDefault) logger.warning(plainTextNotice(listener.listenAddress, config));
      return listener;
    } catch (error) {
      if (!isAddressInUse(error) || from === to) throw error;
      if (candidate >= to) {
        throw allInUse(listenPlaceOf(addresses, from, comm, contactHost).address, to, error);
      }
    }
  }
}

/** Returns the listen address. The scheme defaults to that of the scheduler connection, the host to `own`. */
function listenPlaceOf(
  { scheduler, options, config }: AddressOptions,
  port: number,
  comm?: Comm,
  own = "",
): Place {
  const { protocol, host = formatHostPort(own) } = options;
  const known = comm?.peerAddress ?? ("address" in scheduler ? scheduler.address : "tcp://");
  const isNamed = !("address" in scheduler && scheduler.isPlainByDefault);
  const scheme: DefaultScheme = { name: parseAddress(known).scheme, isNamed };
  if ((protocol ?? scheme.name) === "inproc") return listenEndpoint({ protocol: "inproc" }, scheme, config);
  return listenEndpoint({ host, port, protocol }, scheme, config);
}

function allInUse(first: string, last: number, cause: unknown): Error {
  return addressInUse(
    `Cannot listen on "${first}", nor on the next ports up to ${last}: all are in use; choose ` +
      `other ports, or 0 for any`,
    cause,
  );
}

function isAddressInUse(error: unknown): boolean {
  return error instanceof Deno.errors.AddrInUse || (error as { code?: unknown }).code === "EADDRINUSE";
}

/**
 * Returns the address of the interface that leads to the scheduler. If that is loopback, although the
 * scheduler also serves other machines, returns the address at which those reach this machine.
 *
 * @param comm The connection to the scheduler, before the registration.
 */
async function announcedHost(comm: Comm, signal: AbortSignal | undefined): Promise<string> {
  const local = addressHost(comm.localAddress);
  if (!isLoopback(local)) return local;
  for (const host of await outerHosts(comm, signal)) {
    const ip = await ownAddress(host, signal);
    if (ip !== undefined) return ip;
  }
  return local;
}

async function outerHosts(comm: Comm, signal: AbortSignal | undefined): Promise<readonly string[]> {
  try {
    if (!isPython(comm.peerInfo)) return await call(comm, SCHEDULER_OPERATIONS.outer_hosts, {}, signal);
    return [addressHost((await call(comm, SCHEDULER_OPERATIONS.identity, {}, signal)).address)];
  } catch (error) {
    // The request is blocked, or the peer is no scheduler, which the registration reports.
    if (error instanceof RpcError || error instanceof MessageError) return [];
    throw error;
  }
}

/** Returns the IP address of `host` if this process can listen on it, and it is not loopback. */
async function ownAddress(host: string, signal: AbortSignal | undefined): Promise<string | undefined> {
  const isPermitted = (name: string) => runtime.may({ name: "net", host: withBrackets(name) });
  try {
    if (!isPermitted(host)) return undefined;
    const ip = addressHost(await resolveAddress(formatAddress("tcp", host), signal));
    if (isLoopback(ip) || !isPermitted(ip)) return undefined;
    Deno.listen({ hostname: ip, port: 0 }).close(); // listing the interfaces would need --allow-sys
    return ip;
  } catch {
    signal?.throwIfAborted();
    return undefined; // the name is unknown here, or belongs to another machine, such as a proxy
  }
}
