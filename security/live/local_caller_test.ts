import { assert } from "@std/assert";
import { WORKER_OPERATIONS } from "../../messages/worker_operations.ts";
import { TestCa } from "../../testing/pki/pki.ts";
import { Revocation } from "../revocation.ts";
import { Trust } from "../trust.ts";
import { parseCertificate } from "../x509/certificate.ts";
import { LocalCaller } from "./local_caller.ts";

Deno.test("LocalCaller.may takes an expired certificate only while it was let in without a break", async () => {
  const [ca, otherCa] = [await TestCa.make(), await TestCa.make("other-ca")];
  const [first, second] = [await ca.issue("first"), await ca.issue("second")];
  const [now, tooLate] = [new Date(), new Date("2999-01-01")];
  const caller = new LocalCaller();
  const mayAfterReload = (cert: string, when: Date, trusted = ca) => {
    const trust = new Trust([parseCertificate(trusted.pem)], new Revocation([], []), undefined);
    const certificate = parseCertificate(cert);
    const shown = { certificate, chain: [certificate] };
    return caller.may(WORKER_OPERATIONS.actor_execute.access, trust, shown, when);
  };
  assert(!mayAfterReload(first.cert, tooLate));
  assert(mayAfterReload(first.cert, now));
  assert(mayAfterReload(first.cert, tooLate));
  assert(!mayAfterReload(second.cert, tooLate));
  assert(mayAfterReload(second.cert, now));
  assert(!mayAfterReload(second.cert, now, otherCa));
  assert(!mayAfterReload(second.cert, tooLate));
});
