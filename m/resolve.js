import { createRequire } from "node:module";
const require = createRequire(import.meta.url);
export const p = require.resolve("./data.csv");
