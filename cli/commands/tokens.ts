/** The `tokens ADDRESS` command: lists a scheduler's tokens, joined workers and revocations. */

import { JOIN_OPERATIONS, type TokenList } from "../../protocol/messages/requests/joining.ts";
import { asciiJson } from "../program/json.ts";
import { printText } from "../program/run_as_process.ts";
import { table } from "../program/table.ts";
import { askOn, reachOwnScheduler } from "./scheduler_requests.ts";
import { parseCommand, type Subcommand } from "./subcommand.ts";

const FLAGS = { json: { type: "boolean", help: "Print the lists as JSON" } } as const;

/** The `tokens` command. */
export const TOKENS: Subcommand = {
  about: "Lists tokens, the workers that joined by them, and revocations.",
  run: async (args) => {
    const target = await parseCommand("tokens", TOKENS.about, args, { flags: FLAGS });
    if (target === undefined) return;
    await using comm = await reachOwnScheduler(target, "tokens");
    const list = await askOn(comm, JOIN_OPERATIONS.list_tokens, {}, target.timeoutMs);
    printText(target.flags.on["json"] === true ? asciiJson(list) : listText(list));
  },
};

function listText({ tokens, revoked }: TokenList): string {
  const section = (title: string, head: readonly string[], rows: readonly (string | number)[][]) =>
    `${title}\n${rows.length === 0 ? "none" : table(head, rows)}\n`;
  return [
    section(
      "Tokens",
      ["id", "state", "expires", "uses left", "may submit", "workers"],
      tokens.map((token) => [
        token.id,
        token.state,
        token.expires ?? "-",
        token.uses === null ? "-" : `${token.uses_left} of ${token.uses}`,
        token.allow_submit ? "yes" : "no",
        token.workers.length,
      ]),
    ),
    section(
      "Joined workers",
      ["id", "name"],
      tokens.flatMap(({ workers }) => workers.map(({ id, name }) => [id, name])),
    ),
    section("Revoked", ["id", "at", "by"], revoked.map(({ id, at, by }) => [id, at ?? "-", by ?? "-"])),
  ].join("\n");
}
