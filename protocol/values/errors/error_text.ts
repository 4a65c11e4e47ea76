/** Formats a decoded error for people. */

import { shortened } from "../../../internal/shortened.ts";
import type { RemoteErrorInfo } from "./remote_error.ts";

/** Maximum characters of each message. */
const MESSAGE_MAX = 1000;

/** Returns an error's name, message, stack and causes. A long message leaves room for the stack. */
export function errorText({ name, message, stack = "", cause }: RemoteErrorInfo): string {
  const head = message === "" ? name : `${name}: ${message}`;
  const frames = `\n${stack}\n`.replace(`\n${head}\n`, "\n").replace(/^\n+/, "").trimEnd();
  const causes = cause === undefined ? "" : `Caused by: ${errorText(cause)}`;
  return [shortened(head, MESSAGE_MAX), frames, causes].filter(Boolean).join("\n");
}
