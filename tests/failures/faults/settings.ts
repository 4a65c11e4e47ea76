import type { Faults } from "./fault.ts";

/** Known faults with PEM files, hosts, flags and settings. */
export const SETTINGS: Faults = {
  P1: {
    what: "PEM that Python and OpenSSL load was refused, or started a role whose links all failed.",
    tests: [
      ["tests/tls/pem_test.ts", 'loadTlsContext reads PEM of "${FIELDS[kind]}" as OpenSSL does'],
      [
        "tests/tls/pem_test.ts",
        "Connections work with PEM that Deno itself can't read, from files, configuration and a reload",
      ],
    ],
  },
  P2: {
    what: "Hosts that Dask takes, such as `tls://[::1]`, were refused.",
    tests: [
      ["comm/core/plaintext_policy_test.ts", 'listenEndpoint takes the host "${host}" as Dask does'],
      ["tests/cli/plain_text_test.ts", "listen on hosts with scheme, port and IPv6 address"],
    ],
  },
  P3: {
    what:
      "Flags that ask for what is so were refused, values were not shown as given, and filters were ignored.",
    tests: [
      ["cli/dask_flags_test.ts", "is accepted, or refused by name with the reason"],
      ["cli/worker_test.ts", "sizesFromFlags quotes invalid input"],
      ["runtime/config/config_test.ts", "Booleans in files are those of PyYAML"],
      ["tests/cluster/operations_test.ts", "answer for the workers that a request names"],
    ],
  },
};
