import { assertEquals } from "@std/assert";
import { type CamelCased, camelCased } from "./camel_case.ts";
import type { Address } from "../types/field_validators.ts";
import type { CertificateFacts, SchedulerIdentity } from "./cluster_info.ts";

Deno.test("camelCased renames the fields of an identity, but not the keys of maps", () => {
  const address = "tls://my_host:1" as Address;
  const certificate: CertificateFacts = {
    name: "a_b",
    subject: "CN=a_b",
    fingerprint256: "AA",
    valid_to: "2027",
    days_left: 1,
  };
  const refused = { handshake: 0, revoked: 0, unauthorized: 0, operation: 0, ended: 0, kept_out: 1 };
  const identity: SchedulerIdentity = {
    type: "Scheduler",
    id: "s_1",
    address,
    services: { web_page: 80 },
    started: 1,
    n_workers: 1,
    total_threads: 2,
    total_memory: 3,
    workers: {
      [address]: {
        type: "Worker",
        id: "w_1",
        host: "my_host",
        name: "w_1",
        nthreads: 2,
        memory_limit: null,
        last_seen: 1,
        status: "running",
        resources: { my_gpu: 1 },
        local_directory: "/a_b",
        services: { web_page: 80 },
        nanny: null,
        metrics: {
          bandwidth: { total: 1, workers: { [address]: 1 }, types: { my_type: 1 } },
          digests_total_since_heartbeat: { a_b: 1 },
          memory: 1,
          managed_bytes: 2,
          spilled_bytes: { memory: 0, disk: 0 },
          task_counts: { in_memory: 1 },
          time: 1,
          cpu: 2,
          held_threads: { "my_task-1": 3 },
        },
      },
    },
    security: {
      certificate,
      ca: [certificate],
      peers: [],
      crl_days_left: { "CN=my_ca": 1 },
      refused,
      reloads: 0,
    },
  };
  const renamed: CamelCased<CertificateFacts> = {
    name: "a_b",
    subject: "CN=a_b",
    fingerprint256: "AA",
    validTo: "2027",
    daysLeft: 1,
  };
  const read: CamelCased<SchedulerIdentity> = {
    type: "Scheduler",
    id: "s_1",
    address,
    services: { web_page: 80 },
    started: 1,
    nWorkers: 1,
    totalThreads: 2,
    totalMemory: 3,
    workers: {
      [address]: {
        type: "Worker",
        id: "w_1",
        host: "my_host",
        name: "w_1",
        nthreads: 2,
        memoryLimit: null,
        lastSeen: 1,
        status: "running",
        resources: { my_gpu: 1 },
        localDirectory: "/a_b",
        services: { web_page: 80 },
        nanny: null,
        metrics: {
          bandwidth: { total: 1, workers: { [address]: 1 }, types: { my_type: 1 } },
          digestsTotalSinceHeartbeat: { a_b: 1 },
          memory: 1,
          managedBytes: 2,
          spilledBytes: { memory: 0, disk: 0 },
          taskCounts: { in_memory: 1 },
          time: 1,
          cpu: 2,
          heldThreads: { "my_task-1": 3 },
        },
      },
    },
    security: {
      certificate: renamed,
      ca: [renamed],
      peers: [],
      crlDaysLeft: { "CN=my_ca": 1 },
      refused: { handshake: 0, revoked: 0, unauthorized: 0, operation: 0, ended: 0, keptOut: 1 },
      reloads: 0,
    },
  };
  assertEquals(camelCased(identity), read);
});
