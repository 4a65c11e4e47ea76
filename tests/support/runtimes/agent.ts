/**
 * A client on Node or Bun at one end of the TLS matrix's connections: reads commands and reports events as
 * lines of JSON, as `tests/support/matrix/agent.ts` does on Deno.
 */

import { Client, type Security, SecurityError } from "../../../mod.ts";
import process from "node:process";
import { createInterface } from "node:readline";

/** An order. */
interface Order {
  readonly id: number;
  readonly action: "dial" | "close";
  readonly security?: Security;
  readonly port?: number;
}

const clients = new Map<number, Client>();

function tell(happening: Readonly<Record<string, unknown>>): void {
  process.stdout.write(`${JSON.stringify(happening)}\n`);
}

async function obey({ id, action, security = {}, port = 0 }: Order): Promise<void> {
  if (action === "close") {
    await clients.get(id)?.close();
    clients.delete(id);
    return;
  }
  try {
    const client = await Client.connect(`tls://127.0.0.1:${port}`, { security, timeout: "30s" });
    clients.set(id, client);
    const [link] = await client.links();
    tell({ id, linked: link?.tls?.protocol ?? "none" });
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    tell(error instanceof SecurityError ? { id, start: text } : { id, refused: text });
  }
}

createInterface(process.stdin).on("line", (line) => void obey(JSON.parse(line) as Order))
  .on("close", () => process.exit());
