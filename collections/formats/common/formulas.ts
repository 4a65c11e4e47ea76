/**
 * Keeps text in a CSV file from running as a formula in a spreadsheet, reversibly: such text gets a leading
 * `'`, and so does text that already looks escaped.
 */

const FORMULA = /^'*(?:\s*[=+\-@＝＋－＠]|[\t\r])/;
/** A dash, or a signed number with any separators. */
const HARMLESS = /^'*(?:-|[+-][.,]?\d+(?:[.,]\d+)*\.?(?:e[+-]?\d+)?)$/i;

/** Whether text gets a leading `'`. */
export function needsEscape(text: string): boolean {
  return FORMULA.test(text) && !HARMLESS.test(text);
}

/** Returns the text that a field, or a name in the header, had before it was escaped. */
export function unescapeFormula(field: string): string {
  return field.startsWith("'") && needsEscape(field) ? field.slice(1) : field;
}
