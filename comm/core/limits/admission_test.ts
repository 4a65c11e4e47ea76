import { assertEquals } from "@std/assert";
import { Admission, hostGroup } from "./admission.ts";

Deno.test("Admission limits concurrent handshakes, in total and per host", () => {
  const admission = new Admission({ handshakes: 3, handshakesPerHost: 2 });
  assertEquals(
    [admission.admit("a", 0), admission.admit("a", 0), admission.admit("a", 0)],
    [true, true, false],
  );
  assertEquals([admission.admit("b", 0), admission.admit("b", 0)], [true, false]);
  admission.settled("a");
  assertEquals([admission.admit("b", 0), admission.admit("a", 0)], [true, false]);
  admission.settled("nobody");
  assertEquals(admission.admit("a", 0), false);
});

Deno.test("Admission limits a host's connections per second, with a burst of four seconds' worth", () => {
  const admission = new Admission({ acceptsPerSecond: 10 });
  const admitted = (now: number) => {
    let count = 0;
    for (; admission.admit("a", now); admission.settled("a")) count++;
    return count;
  };
  assertEquals(admitted(0), 40);
  assertEquals(admitted(500), 5);
  assertEquals(admitted(60_000), 40);
  assertEquals(admission.admit("b", 500), true);
});

Deno.test("Admission slows down a host whose handshakes are refused, and no other", () => {
  const admission = new Admission({ acceptsPerSecond: 100 });
  for (let i = 0; i < 20; i++) admission.refused("a", 0);
  assertEquals(admission.admit("a", 0), false);
  assertEquals(admission.admit("b", 0), true);
  assertEquals(admission.admit("a", 1000), true);
  for (let i = 0; i < 1000; i++) admission.refused("a", 1000);
  // A host's debt is bounded, so it is admitted again a few seconds later.
  assertEquals(admission.admit("a", 6000), true);
});

Deno.test("Admission charges slow refused handshakes in proportion to their CPU time", () => {
  const refusals = (costMs?: number): number => {
    const admission = new Admission({ acceptsPerSecond: 500 });
    let count = 0;
    for (let now = 0; now < 20_000; now++) {
      while (admission.admit("a", now)) {
        admission.settled("a");
        admission.refused("a", now, costMs);
        count++;
      }
    }
    return count;
  };
  const usual = refusals();
  assertEquals([refusals(0.2), refusals(1)], [usual, usual]);
  for (const costMs of [5, 30]) {
    const count = refusals(costMs);
    assertEquals(Math.abs(count * costMs - usual) < usual / 10, true, `${usual} and ${count} refusals`);
  }
});

Deno.test("Admission weights the refusals of unknown hosts by their CPU time", () => {
  const admission = new Admission();
  let refused = 0;
  for (; admission.admit(`host-${refused}`, 0); refused++) admission.refused(`host-${refused}`, 0, 5);
  assertEquals(refused, 160);
});

Deno.test("Admission does not lock out a known host because of refused peers at the same address", () => {
  const admission = new Admission({ acceptsPerSecond: 100 });
  admission.admit("a", 0);
  admission.proved("a");
  admission.settled("a");
  for (let i = 0; i < 1000; i++) admission.refused("a", 0);
  assertEquals([admission.admit("a", 0), admission.admit("a", 2100)], [false, true]);
  // Repeated refusals from the known host are still rate-limited.
  let refusals = 0;
  for (let now = 3000; now < 4000; now++) {
    while (admission.admit("a", now)) {
      admission.settled("a");
      admission.refused("a", now);
      refusals++;
    }
  }
  assertEquals(refusals > 10 && refusals < 40, true, `${refusals} refusals`);
});

Deno.test("Admission logs a rejected host once, and again after it was admitted in between", () => {
  const admission = new Admission({ acceptsPerSecond: 1 });
  while (admission.admit("a", 0)) admission.settled("a");
  assertEquals([admission.shouldLog("a", 0), admission.shouldLog("a", 0)], [true, false]);
  assertEquals(admission.admit("a", 5000), true);
  assertEquals(admission.shouldLog("a", 5000), true);
});

Deno.test("Admission rejects unknown hosts during a flood of refusals, and still admits known hosts", () => {
  const admission = new Admission();
  admission.admit("worker", 0);
  admission.proved("worker");
  admission.settled("worker");
  let refusals = 0;
  const attack = (now: number) => {
    for (let host = `${now}-0`, i = 0; admission.admit(host, now) && i < 10_000; host = `${now}-${++i}`) {
      admission.refused(host, now);
      admission.settled(host);
      refusals++;
    }
  };
  attack(0);
  assertEquals(refusals, 800);
  assertEquals([admission.admit("stranger", 0), admission.admit("worker", 0)], [false, true]);
  attack(1000);
  assertEquals(refusals, 1000);
  assertEquals(admission.admit("stranger", 6000), true);
});

Deno.test("Admission treats an IPv6 network as one host, and IPv4-mapped addresses as IPv4", () => {
  const admission = new Admission({ handshakesPerHost: 2 });
  const admitted = (hosts: string[]) => hosts.map((host) => admission.admit(host, 0));
  assertEquals(admitted(["2001:db8:0:1::1", "2001:db8::1:ffff:0:0:7", "2001:db8:0:1::", "2001:db8:0:2::1"]), [
    true,
    true,
    false,
    true,
  ]);
  assertEquals(admitted(["fe80::1%eth0", "fe80::2%eth0", "fe80::3"]), [true, true, false]);
  assertEquals(admitted(["::ffff:10.0.0.1", "10.0.0.1", "::FFFF:10.0.0.1", "::ffff:10.0.0.2"]), [
    true,
    true,
    false,
    true,
  ]);
  admission.settled("2001:db8:0:1:9::");
  assertEquals(admission.admit("2001:db8:0:1::5", 0), true);
});

Deno.test("hostGroup leaves names and IPv4 as they are", () => {
  assertEquals(["10.0.0.1", "worker-1", "", "::1"].map(hostGroup), [
    "10.0.0.1",
    "worker-1",
    "",
    "0:0:0:0::/64",
  ]);
});

Deno.test("Admission forgets hosts rather than growing for ever", () => {
  const admission = new Admission({ acceptsPerSecond: 1 });
  while (admission.admit("first", 0)) admission.settled("first");
  for (let i = 0; i < 30_000; i++) {
    admission.admit(`host-${i}`, 0);
    admission.settled(`host-${i}`);
  }
  assertEquals(admission.admit("first", 0), true);
});

Deno.test("Admission: a host whose many connections are all refused does not lock out other hosts", () => {
  const admission = new Admission({ acceptsPerSecond: 500, handshakesPerHost: 256 });
  const costMs = 27;
  let [now, taken] = [0, 0];
  while (now < 600_000) {
    let open = 0;
    while (admission.admit("a", now)) open++;
    for (; open > 0; open--) {
      admission.settled("a");
      admission.refused("a", now += costMs, costMs);
      taken += costMs;
      assertEquals(admission.admit("honest", now), true, `at ${now} ms`);
      admission.settled("honest");
    }
    now += 100;
  }
  assertEquals(taken < now / 10, true, `${taken} of ${now} ms`);
});
