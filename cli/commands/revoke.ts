/** The `revoke NAME ADDRESS` command: ends a worker that joined by token, or a token with all its workers. */

import { printable } from "../../internal/escape_for_display.ts";
import { messageOf } from "../../internal/errors.ts";
import { readUserFile } from "../../internal/user_files.ts";
import { JOIN_OPERATIONS, type Revoke, type Revoked } from "../../protocol/messages/requests/joining.ts";
import { mayRead } from "../../runtime/config/sources.ts";
import { isMistypedId, joinIdKind, tokenIdOf } from "../../security/join_ids.ts";
import { looksLikeToken } from "../../security/material/token_text.ts";
import { UsageError } from "../flags/flags.ts";
import { printText } from "../program/run_as_process.ts";
import { askOn, reachOwnScheduler } from "./scheduler_requests.ts";
import { parseCommand, type Subcommand } from "./subcommand.ts";

const FLAGS = {
  token: {
    type: "string",
    value: "ID|FILE",
    help: "Withdraw this token instead, with all workers that joined by it",
  },
} as const;

const DETAILS = "NAME is a worker's name, address or id; a worker that is offline needs its id.\n" +
  "Its token admits no more workers, but the others that joined by it stay.";

/** Maximum size of a token's file in bytes. */
const TOKEN_BYTES = 1 << 20;

/** The `revoke` command. */
export const REVOKE: Subcommand = {
  about: "Ends a worker that joined by token, for good; or withdraws a token",
  run: async (args) => {
    if (args.some((argument) => looksLikeToken(argument.replace(/^--token=/, "")))) {
      throw new UsageError("Give --token the id or the file of a token, not the token itself");
    }
    const own = { flags: FLAGS, operand: "NAME", operandFlag: "token" };
    const target = await parseCommand("revoke", `${REVOKE.about}.\n${DETAILS}`, args, own);
    if (target === undefined) return;
    const { operand, flags: { text: { token } } } = target;
    if ((operand === "") === (token === undefined)) {
      throw new UsageError("Give either the NAME of a worker, or --token");
    }
    const given = token ?? operand;
    if (isMistypedId(given)) {
      throw new UsageError(`The id "${given}" is mistyped, so nothing was revoked: copy it again`);
    }
    const request: Omit<Revoke, "op"> = token === undefined
      ? { kind: "worker", name: operand }
      : { kind: "token", name: await idOfToken(token) };
    await using comm = await reachOwnScheduler(target, "tokens");
    const revoked = await askOn(comm, JOIN_OPERATIONS.revoke, request, target.timeoutMs);
    printText(outcomeText(revoked));
    if (revoked.unsaved !== null) throw new Error(unsavedText(revoked.id, revoked.unsaved));
  },
};

/** Returns the id of the token that the value of `--token` stands for. */
async function idOfToken(given: string): Promise<string> {
  if (joinIdKind(given) === "token") return given;
  const { decodeToken } = await import("../../security/join/token.ts");
  return decodeToken(await readToken(given), `The token in "${given}"`).id;
}

async function readToken(path: string): Promise<Uint8Array> {
  try {
    if (!mayRead(path)) throw new Error(`add --allow-read=${path}`);
    return await readUserFile(path, TOKEN_BYTES);
  } catch (cause) {
    throw new Error(
      `--token "${path}" is neither the id of a token (token-…), nor a readable file: ${messageOf(cause)}`,
      { cause },
    );
  }
}

function outcomeText({ id, workers, saved_in: savedIn }: Revoked): string {
  const lines = [
    joinIdKind(id) === "token"
      ? `Withdrew ${id}, with all workers that joined by it.`
      : `Revoked ${id}. Its token, ${tokenIdOf(id)}, admits no more workers.`,
    workers.length === 0 ? "No connected worker was affected." : `Ended: ${workers.join(", ")}`,
    ...savedIn.map((path) => `Saved in the scheduler's file ${path}`),
  ];
  return lines.map((line) => `${printable(line)}\n`).join("");
}

function unsavedText(id: string, why: string): string {
  return `The revocation is in effect, but a restart of the scheduler would undo it, because ${why}. ` +
    `Add these lines under "tls:" in the scheduler's configuration, or the id to the list that it has:

      revoked:
        - ${id}`;
}
