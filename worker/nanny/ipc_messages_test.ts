/** The messages between a nanny and its worker's process. */

import { assertEquals, assertThrows } from "@std/assert";
import { fromLine, toLine } from "../../runtime/processes/messages.ts";
import { type TrustAsJson, trustFromJson, trustToJson } from "./ipc_messages.ts";

Deno.test("trustFromJson restores revocation lists after a line of JSON, and refuses malformed values", () => {
  const trust = { revoked: ["0a"], crls: [new Uint8Array([0x30, 0, 255])], ca: "text" };
  assertEquals(trustFromJson(fromLine(toLine(trustToJson(trust))) as TrustAsJson), trust);
  assertThrows(() => trustFromJson({ revoked: 1 } as unknown as TrustAsJson));
});
