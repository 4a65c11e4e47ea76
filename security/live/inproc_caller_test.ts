import { assert } from "@std/assert";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { TestCa } from "../../tests/support/pki/pki.ts";
import { parseCertificate } from "../x509/certificate.ts";
import { loadTlsContext } from "./tls_context.ts";
import { InprocCaller } from "./inproc_caller.ts";

Deno.test("InprocCaller.admit accepts an expired certificate only if it has been admitted continuously", async () => {
  const ca = await TestCa.make();
  const security = await ca.security();
  const server = await loadTlsContext(security, "worker");
  const [first, second] = [await ca.issue("first"), await ca.issue("second")];
  const [now, tooLate] = [new Date(), new Date("2999-01-01")];
  using caller = new InprocCaller(server);
  const isLetIn = (cert: string, when: Date) => {
    const certificate = parseCertificate(cert);
    return caller.admit({ certificate, chain: [certificate] }, WORKER_OPERATIONS.actor_execute.access, when);
  };
  assert(!isLetIn(first.cert, tooLate));
  assert(isLetIn(first.cert, now));
  await server.reload();
  assert(isLetIn(first.cert, tooLate));
  assert(!isLetIn(second.cert, tooLate));
  assert(isLetIn(second.cert, now));
  await server.reload({ ...security, tlsRevoked: [parseCertificate(second.cert).serial] });
  await server.reload(security); // CAs remove expired certificates from their lists
  assert(!isLetIn(second.cert, tooLate));
});
