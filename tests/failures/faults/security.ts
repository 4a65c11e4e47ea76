import type { Faults } from "./fault.ts";

/** Known faults with hostile peers, certificates and plain text. */
export const SECURITY: Faults = {
  S1: {
    what: "A message of 72 KB ended a scheduler or a worker: it referred to one header again and again.",
    tests: [
      ["protocol/framing/message_alone_test.ts", "decodeMessage gives each frame to one payload"],
      ["protocol/framing/message_alone_test.ts", "decodeMessage counts the values in headers of payloads"],
      [
        "protocol/framing/message_alone_test.ts",
        "decodeMessage uses little memory for maps whose keys are numeric strings",
      ],
      [
        "protocol/values/hostile_values_alone_test.ts",
        "deserializeValue rejects values that expand through repeated references",
      ],
      [
        "tests/security/hostile_messages_test.ts",
        "A scheduler and a worker withstand messages that expand to far more than their encoded size",
      ],
    ],
  },
  S2: {
    what: "An observer could fill a scheduler's memory by what it wrote beside a request, and keep it busy.",
    tests: [
      ["comm/core/message_limits_test.ts", "messageLimitsFor gives observers small limits"],
      [
        "protocol/messages/monitoring/worker_metrics_test.ts",
        "Registrations limit the size of a peer's description",
      ],
      [
        "tests/security/hostile_messages_test.ts",
        "A scheduler does not retain unused fields of a registration",
      ],
      ["protocol/messages/types/field_validators_test.ts", "checkNames removes duplicate workers"],
      ["scheduler/state/scenarios/queries_test.ts", "SchedulerState lists what a worker has once"],
      [
        "scheduler/state/scenarios/queries_test.ts",
        "SchedulerState handles names that a peer chose for hash collisions like any others",
      ],
      ["comm/rpc/yielding_test.ts", "handleStream yields to the event loop in the middle of a large message"],
      ["comm/rpc/yielding_test.ts", "answers other peers while it encodes a very long reply"],
      [
        "tests/fuzz/fairness_test.ts",
        "A Server answers a peer's cheap requests between another peer's expensive requests",
      ],
    ],
  },
  S3: {
    what: "The certificate of one worker could retire another whose certificate has the same subject.",
    tests: [
      ["security/x509/identity_test.ts", "identityOf differs where any name differs"],
      ["tests/security/authorization_test.ts", "authorization distinguishes workers by"],
    ],
  },
  S4: {
    what:
      "A stranger's certificate of 57 KB took 17 ms, most of it to word the log line, and counted as a small one.",
    tests: [
      [
        "comm/transport/tls/refusal_test.ts",
        "nodeTls.listen does not parse an untrusted certificate of 57 KB",
      ],
      ["comm/transport/tls/refusal_test.ts", "nodeTls.listen charges the time that TLS spends on path"],
      ["comm/core/limits/admission_test.ts", "Admission charges slow refused handshakes in proportion"],
      ["security/x509/explain_rejection_test.ts", "diagnose checks few signatures for a chain"],
    ],
  },
  S5: {
    what:
      "The key usage of a role's certificate was not looked at, so that one for signing documents would do.",
    tests: [
      [
        "tests/tls/usages_test.ts",
        "findPath checks the key usages of a",
      ],
      ["tests/support/matrix/expected.ts", "key usage without digitalSignature"],
    ],
  },
  S6: {
    what: "A worker was believed to hold results that it never made or fetched, and could list all keys.",
    tests: [
      [
        "tests/security/false_claims_test.ts",
        "A worker's claim to hold results that it was not assigned is ignored, and they are not fetched from it",
      ],
      [
        "tests/security/false_claims_test.ts",
        "A worker's certificate can query the keys that it names, but can't list all keys",
      ],
      [
        "scheduler/state/handlers/worker_stimuli_test.ts",
        "An unassigned worker does not become a holder by reporting a result",
      ],
      ["tests/cluster/silent_holder_test.ts", "from the next holder if the first does not answer"],
      [
        "tests/cluster/silent_holder_test.ts",
        "A worker whose only source for an input does not answer fetches the recomputed result",
      ],
    ],
  },
  S7: {
    what: "A worker could be named by the address of another one, and got the tasks that were meant for it.",
    tests: [[
      "scheduler/state/handlers/worker_membership_test.ts",
      "A worker is refused if its name could be another worker's address, in any spelling",
    ]],
  },
  S8: {
    what: "One worker's metrics, nested 509 deep, kept all clients from asking for the workers.",
    tests: [
      ["protocol/messages/monitoring/worker_metrics_test.ts", "metricsOf drops nested values"],
      [
        "tests/security/hostile_messages_test.ts",
        "Deeply nested metrics from one worker do not break schedulerInfo for clients",
      ],
    ],
  },
  S9: {
    what:
      "`require-encryption: false` in a file let workers in over plain text beside TLS flags, without a word.",
    tests: [[
      "comm/core/options_from_config_test.ts",
      "loadCommOptions warns once where a setting allows plain text beside certificates",
    ]],
  },
  S10: {
    what: "A peer with a copied certificate and another key was refused with reasons of which none was true.",
    tests: [
      [
        "comm/transport/tls/refusal_test.ts",
        "nodeTls reports a peer that lacks its certificate's key",
      ],
      [
        "tests/cli/check_test.ts",
        "checkEncryption names the certificate that a server presents without holding its private key",
      ],
      ["security/live/tls_context_test.ts", "loadTlsContext refuses a key of another certificate"],
    ],
  },
  S11: {
    what:
      "A scheduler without certificates served all interfaces in plain text, although nobody had said so.",
    tests: [
      [
        "tests/cli/plain_text_test.ts",
        "scheduler.ts without certificates serves only localhost, and says how to allow remote access",
      ],
      ["tests/cli/plain_text_test.ts", "exits with code 2, and names both alternatives"],
      [
        "tests/cli/plain_text_test.ts",
        "Scheduler.start, Worker.start and Client.connect reject implicit plain text with the code PLAIN_TEXT",
      ],
      ["comm/core/plaintext_policy_test.ts", "plain text by default listens on loopback only"],
    ],
  },
  S12: {
    what:
      "A CA ended with its pairs, text of peers could turn a terminal's line, and NaN was `a number, got a number`.",
    tests: [
      [
        "tests/cli/create_test.ts",
        "security/create generates a CA that outlives the certificates it issues and can't sign other CAs",
      ],
      [
        "tests/cli/create_test.ts",
        "security/create writes a self-contained configuration file for each role, with a role for each certificate",
      ],
      [
        "internal/escape_for_display_test.ts",
        "printable escapes invisible and bidirectional control characters",
      ],
      ["cli/commands/status_test.ts", "statusText escapes terminal control characters in the names of peers"],
      ["protocol/messages/messages_test.ts", "checkNumber shows the rejected value"],
    ],
  },
};
