import { createHash } from "node:crypto";
import { BLAKE3_BYTES_MAX, compileBlake3 } from "./blake3.ts";

const group = "hash of 256 KiB";
const piece = new Uint8Array(BLAKE3_BYTES_MAX).fill(1);
const blake3 = compileBlake3();

Deno.bench("BLAKE3", { group, baseline: true }, () => void blake3(piece));
Deno.bench("SHA-256 of node:crypto", { group }, () => void createHash("sha256").update(piece).digest());
