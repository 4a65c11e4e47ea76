/** Decides whose errors a page shows beside its own content. */

import type { RoutedRequest } from "../../comm/http/listener.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { Caller } from "../state/model/ownership.ts";
import { callerOf } from "../streams/authorization.ts";

/** Returns the caller of a request; as an observer, if `explain_failure` is blocked. */
export function errorReader(request: Pick<RoutedRequest, "tls" | "may">): Caller {
  const caller = callerOf(request);
  return request.may(SCHEDULER_OPERATIONS.explain_failure) ? caller : { ...caller, access: "observe" };
}
