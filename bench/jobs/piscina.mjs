// Runs one job of main.ts on piscina, and prints its seconds and results. Arguments: the function's name, a
// JSON file with its inputs, and the number of threads.
import { readFileSync } from "node:fs";
import { Piscina } from "piscina";

const [name, file, threads] = process.argv.slice(2);
const inputs = JSON.parse(readFileSync(file, "utf8"));

const filename = new URL(`./${name}.mts`, import.meta.url).href;
const pool = new Piscina({ filename, name, minThreads: Number(threads), maxThreads: Number(threads) });
const began = performance.now();
const results = await Promise.all(inputs.map((input) => pool.run(input)));
console.log(JSON.stringify({ seconds: (performance.now() - began) / 1000, results }));
await pool.destroy();
