import { assertEquals, assertStringIncludes } from "@std/assert";
import type { Versions } from "../../protocol/messages/monitoring/cluster_info.ts";
import { loadVectors } from "../../tests/support/protocol/vectors.ts";
import { mismatchedVersions, tooOld } from "./versions.ts";

const withVersion = (distributed: string | null): Versions => ({ host: {}, packages: { distributed } });

Deno.test("mismatchedVersions returns the table that Dask's scheduler sends", () => {
  const vectors = loadVectors("versions");
  assertEquals(vectors.length, 5);
  for (const { id, client, workers, warning } of vectors) {
    const found = mismatchedVersions(
      client as unknown as Versions,
      "Client",
      workers as unknown as Versions[],
    );
    assertEquals(found, warning, String(id));
  }
});

Deno.test("mismatchedVersions reports nothing without Python workers", () => {
  assertEquals(mismatchedVersions(withVersion("2026.8.0"), "Client", []), "");
});

Deno.test("tooOld refuses releases before 2025.4", () => {
  for (
    const version of ["2025.4.0", "2025.4.1+5.gabc", "2025.12.0", "2026.1.0", "2030.1.0", "unknown", null]
  ) {
    assertEquals(tooOld(withVersion(version)), undefined, String(version));
  }
  assertEquals(tooOld({ host: {}, packages: {} }), undefined);
  for (const version of ["2025.3.1", "2024.12.1", "2022.12.1", "2.30.1", "1.28.1"]) {
    assertStringIncludes(tooOld(withVersion(version)) ?? "", `distributed ${version} is too old`);
  }
});
