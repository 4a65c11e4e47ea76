// A module whose function needs a variable of the module, so that it can't be sent as source.

const TAX = 0.5;

/** Returns a price with tax. */
export function withTax(price: number): number {
  return price * (1 + TAX);
}
