import { createRequire } from "node:module";
const o = {};
o.load = createRequire(import.meta.url);
export const a = o.load("./x.cjs");
