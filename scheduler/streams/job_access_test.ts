import { assertEquals, assertMatch } from "@std/assert";
import type { Comm } from "../../comm/core/comm.ts";
import type { JobId } from "../../protocol/messages/monitoring/jobs.ts";
import { ADMINISTER, SUBMIT, WORKERS } from "../../protocol/messages/types/operation_table.ts";
import type { PeerCertificate } from "../../security/tls_session_info.ts";
import { StoredFacts } from "../state/model/journal_facts.ts";
import { proofOf } from "./authorization.ts";
import { JobAccess } from "./job_access.ts";

const TICKET = { id: "job" as JobId, secret: "secret" };
const ANN = { name: "ann", identity: "ann", subject: "", issuer: "", fingerprint256: "", chain: [] };

function setUp(identity: string, ticket = TICKET) {
  const comm = {
    closed: false,
    peerInfo: { javascript: { job: ticket } },
    tls: { peer: { identity } as PeerCertificate },
    actAs: (peer: PeerCertificate) => void (comm.tls = { peer }),
    abort: () => void (comm.closed = true),
  };
  const given = comm as unknown as Comm;
  const jobs = new JobAccess(undefined, new StoredFacts([]), () => [given]);
  jobs.allow(TICKET.id, { proof: proofOf(TICKET.secret), worker: "w", submitter: ANN });
  return { comm, jobs, refusal: (op = "gather", access = SUBMIT) => jobs.refusal(ticket, op, access, given) };
}

Deno.test("JobAccess gives a program its submitter's name and submit access, until its job ends", () => {
  const { comm, jobs, refusal } = setUp("w");
  assertEquals([refusal(), refusal()], [undefined, undefined]);
  const { name, identity, grant } = comm.tls.peer;
  assertEquals([name, identity, grant], ["ann", "job job", { role: "client", access: "submit" }]);
  for (const access of [ADMINISTER, WORKERS]) assertMatch(refusal("any", access) ?? "", /at most "submit"/);
  assertMatch(refusal("submit_job") ?? "", /can't submit another/);
  jobs.end(TICKET.id);
  assertEquals(comm.closed, true);
  assertMatch(refusal() ?? "", /not running/);
});

Deno.test("JobAccess needs both the job's secret and its worker's certificate", () => {
  for (const { comm, refusal } of [setUp("other"), setUp("w", { ...TICKET, secret: "wrong" })]) {
    assertMatch(refusal() ?? "", /not running on its worker/);
    assertEquals(comm.tls.peer.grant, undefined);
  }
});
