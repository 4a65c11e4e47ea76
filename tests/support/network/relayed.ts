/** Makes workers on loopback use the relay, without the seconds that a failing dial-back takes. */

import type { Comm } from "../../../comm/core/comm.ts";
import { type Platform, systemPlatform } from "../../../comm/core/injected_dependencies.ts";
import { listen } from "../../../comm/core/listen.ts";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import { orAborted } from "../../../internal/async/deadline.ts";
import { Config } from "../../../runtime/config/config.ts";
import type { Security } from "../../../security/security.ts";

/** An address at which another worker answers, as if two private networks had the same addresses. */
export interface Decoy extends AsyncDisposable {
  /** Options that make a worker or nanny announce the decoy's address, and so be relayed. */
  readonly options: { readonly listenAddress: string; readonly contactAddress: string };
  /** The same as flags of `dask worker`. */
  readonly flags: readonly string[];
}

/** Starts a decoy with the worker certificate of `security`, or without TLS. */
export async function startDecoy(security?: Security): Promise<Decoy> {
  const listenAddress = `${security === undefined ? "tcp" : "tls"}://127.0.0.1:0`;
  const comms = new Set<Comm>();
  const answer = async (comm: Comm) => {
    await comm.read();
    await comm.write({ type: "Worker", id: "decoy" });
    await comm.read();
  };
  const listener = await listen(listenAddress, {
    ...await loadCommOptions(security, "worker", new Config()),
    onComm(comm) {
      comms.add(comm);
      answer(comm).catch(() => comm.abort());
    },
  });
  const { contactAddress } = listener;
  return {
    options: { listenAddress, contactAddress },
    flags: ["--listen-address", listenAddress, "--contact-address", contactAddress],
    async [Symbol.asyncDispose]() {
      await listener.close();
      for (const comm of comms) comm.abort();
    },
  };
}

/** Returns a platform whose dials and probes get no answer, except from `scheduler`. */
export function reachingOnly(scheduler: string): Platform {
  const { network } = systemPlatform;
  const silence = (signal?: AbortSignal) => orAborted(new Promise<never>(() => {}), signal);
  return {
    ...systemPlatform,
    network: {
      ...network,
      connect: (address, options) =>
        address === scheduler ? network.connect(address, options) : silence(options?.signal),
      probePort: (address, signal, route) =>
        address === scheduler ? network.probePort(address, signal, route) : silence(signal),
    },
  };
}
