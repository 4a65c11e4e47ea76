const SPOT = 100;
const INTEREST = 0.05;

/** The mean of random samples. */
export class Estimate {
  count = 0;
  sum = 0;
  sumOfSquares = 0;

  add(sample: number): void {
    this.count++;
    this.sum += sample;
    this.sumOfSquares += sample * sample;
  }

  get mean(): number {
    return this.sum / this.count;
  }

  get standardError(): number {
    return Math.sqrt((this.sumOfSquares / this.count - this.mean ** 2) / (this.count - 1));
  }
}

/** Returns a generator of normally distributed numbers (xorshift and Box-Muller). `seed` must not be 0. */
function normals(seed: number): () => number {
  let state = Math.imul(seed, 0x9e3779b9);
  const uniform = () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) / 2 ** 32;
  };
  return () => Math.sqrt(-2 * Math.log(uniform())) * Math.cos(2 * Math.PI * uniform());
}

/** One point of the sweep. The seed makes its result reproducible. */
export interface Point {
  strike: number;
  volatility: number;
  paths: number;
  seed: number;
}

/** Estimates the price of a European call option that expires in a year. */
export function price({ strike, volatility, paths, seed }: Point): Estimate {
  const normal = normals(seed);
  const estimate = new Estimate();
  for (let path = 0; path < paths; path++) {
    const final = SPOT * Math.exp(INTEREST - volatility ** 2 / 2 + volatility * normal());
    estimate.add(Math.exp(-INTEREST) * Math.max(final - strike, 0));
  }
  return estimate;
}
