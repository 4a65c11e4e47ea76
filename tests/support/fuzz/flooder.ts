/** A thread that sends batches to an address without ever stopping, or reading. */

import { connect } from "../../../comm/core/connect.ts";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import type { Security } from "../../../mod.ts";

const BATCH = Array.from({ length: 1000 }, () => ({ op: "report-key", key: "x" }));

async function flood(address: string, security: Security | undefined): Promise<void> {
  const comm = await connect(address, await loadCommOptions(security, "client"));
  await comm.write({ op: "flood", reply: false });
  while (!comm.closed) await comm.write(BATCH).catch(() => {});
}

addEventListener("message", (event) => {
  const { address, security } =
    (event as MessageEvent<{ address: string; security: Security | undefined }>).data;
  void flood(address, security);
});
