import { assertEquals, assertThrows } from "@std/assert";
import { checkArgument } from "../../../runtime/options/options.ts";
import {
  areSame,
  excessOf,
  PERMISSIONS,
  permissionsFrom,
  permissionsText,
  type TaskPermissions,
} from "./permissions.ts";

Deno.test("permissionsFrom parses strings and records, and normalizes equal ones", () => {
  const cases: readonly (readonly [TaskPermissions, string])[] = [
    ["none", "none"],
    [{}, "none"],
    [{ read: false, net: [] }, "none"],
    ["read=/data,net=example.com", "net=example.com,read=/data"],
    ["net,read=/a,/b,env", "env,net,read=/a,/b"],
    ["read=/b,read=/a", "read=/a,/b"],
    [{ read: ["/b", "/a", "/b"] }, "read=/a,/b"],
    ["net,net=example.com", "net"],
    ["net=[::1]:80,read=/a=b", "net=[::1]:80,read=/a=b"],
  ];
  for (const [given, expected] of cases) {
    const permissions = permissionsFrom(given);
    assertEquals(permissions && permissionsText(permissions), expected, JSON.stringify(given));
    assertEquals(permissionsFrom(expected), permissions);
  }
});

Deno.test("permissionsFrom refuses what Deno would read in another way, or not at all", () => {
  const cases: readonly unknown[] = [
    ...["", "all", "reads=/a", "/a", "read=", "read=/a,", "read=/a/../b", "none,read", "READ"],
    ...[null, 1, [], { reads: true }, { read: "/a" }, { read: ["/a,/etc"] }, { read: [""] }, { read: [1] }],
    ...[{ read: ["/a\0"] }, { read: ["../x"] }, { read: ["\ud800"] }, { read: ["x".repeat(20_000)] }],
  ];
  for (const given of cases) assertEquals(permissionsFrom(given), undefined, JSON.stringify(given));
});

Deno.test("excessOf finds what one set allows beyond another", () => {
  const cases: readonly (readonly [inner: string, outer: string, excess: string | undefined])[] = [
    ["none", "none", undefined],
    ["read=/data/x", "read=/data", undefined],
    ["read=/data", "read=/data/", "read=/data"],
    ["read=/data/x", "read=/data/", undefined],
    ["read=/database", "read=/data", "read=/database"],
    ["read=/data", "read", undefined],
    ["read", "read=/data", "read"],
    ["write=/data", "read=/data", "write=/data"],
    ["net=example.com:443", "net=example.com", undefined],
    ["net=example.com", "net=example.com:443", "net=example.com"],
    ["net=example.com.evil.org", "net=example.com", "net=example.com.evil.org"],
    ["net=example.com:1:2", "net=example.com", "net=example.com:1:2"],
    ["env=HOME", "env=HOMEPAGE", "env=HOME"],
    ["run=deno", "run=deno", undefined],
  ];
  for (const [inner, outer, excess] of cases) {
    const [one, other] = [permissionsFrom(inner), permissionsFrom(outer)];
    assertEquals(one && other && excessOf(one, other), excess, `${inner} in ${outer}`);
  }
});

Deno.test("excessOf reads a final * of a variable as Deno does", () => {
  const excess = (inner: string, outer: string) => excessOf({ env: [inner] }, { env: [outer] });
  for (const inner of ["JOB_DAY", "JOB_*", "JOB_A*"]) assertEquals(excess(inner, "JOB_*"), undefined);
  for (const inner of ["JOB", "JOB*", "*"]) assertEquals(excess(inner, "JOB_*"), `env=${inner}`);
  assertEquals([excess("JOB_*", "JOB_"), excess("JOB_*", "JOB_**")], ["env=JOB_*", "env=JOB_*"]);
});

Deno.test("areSame holds only if neither allows more than the other", () => {
  const [folder, below] = [{ read: ["/data"] }, { read: ["/data/in"] }];
  assertEquals([areSame(folder, below), areSame(below, folder)], [false, false]);
  assertEquals(areSame(folder, { read: ["/data", "/data/in"] }), true);
});

Deno.test("PERMISSIONS names a value that it would not pass to Deno, and why", () => {
  const cases = [
    [{ read: ["/data/../etc"] }, '"/data/../etc" for read: ".." could lead out'],
    ["net,write=../out", '"../out" for write: ".." could lead out'],
    [{ read: ["/a,b"] }, '"/a,b" for read: Deno would split it at the comma'],
  ] as const;
  for (const [given, text] of cases) {
    assertThrows(() => checkArgument("f", "p", given, PERMISSIONS), TypeError, text);
  }
});
