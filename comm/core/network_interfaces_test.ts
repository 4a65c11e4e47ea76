import { assertEquals } from "@std/assert";
import { withAddresses, withInterfaces } from "../../tests/support/network/interfaces.ts";
import { contactHost } from "./network_interfaces.ts";

Deno.test("contactHost takes a link-local address of IPv4 only if the machine has no other", () => {
  const hostOf = (wildcard: string, ...addresses: string[]) => {
    using _machine = withAddresses("127.0.0.1", ...addresses);
    return contactHost(wildcard);
  };
  assertEquals(hostOf("0.0.0.0", "169.254.1.2", "10.1.0.5"), "10.1.0.5");
  assertEquals(hostOf("::", "169.254.1.2", "fe80::1", "fd00::5"), "fd00::5");
  assertEquals(hostOf("0.0.0.0", "169.254.1.2", "fd00::5"), "169.254.1.2");
});

Deno.test("contactHost takes the interface of the default route, and no bridge of containers", () => {
  const hostOf = (routes: string[], ...names: string[]) => {
    using _machine = withInterfaces(names, routes);
    return contactHost("0.0.0.0");
  };
  const route = (name: string, metric: number, mask = "00000000") =>
    `${name}\t00000000\t0100010A\t0003\t0\t0\t${metric}\t${mask}\t0\t0\t0`;
  assertEquals(hostOf([route("eth1", 0)], "ib0", "eth1"), "10.0.1.5");
  assertEquals(hostOf([route("wlan0", 600), route("eth0", 100)], "wlan0", "eth0"), "10.0.1.5");
  assertEquals(hostOf([route("tun0", 0, "00000080"), route("eth0", 100)], "tun0", "eth0"), "10.0.1.5");
  // The routes can't be read, or there is no default.
  assertEquals(hostOf([], "docker0", "br-0123456789ab", "virbr0", "bond0", "eth0"), "10.0.3.5");
  assertEquals(hostOf([], "docker0"), "10.0.0.5");
});
