/**
 * Finds where CSV records end, also from the middle of a file, and checks their shape.
 *
 * The default syntax is RFC 4180, except that a quote inside an unquoted field is ordinary text, as in `5"
 * nail`.
 */

/** The characters that structure a file. */
export interface Dialect {
  readonly delimiter: string;
  readonly newline: "\n" | "\r";
  /** Whether spaces follow the delimiters, as in `a, b`. They are then not part of the fields. */
  readonly isPadded: boolean;
  /** The character around a field; empty if there is none. */
  readonly quote: string;
  /** The character before a quote inside quotes. It may be the quote itself. */
  readonly escape: string;
  /** What begins a line that is ignored; empty for nothing. */
  readonly comment: string;
}

const QUOTED = '"[^"]*(?:""[^"]*)*"';

/** Returns ASCII text for use in a regular expression, also in a class of characters. */
function literal(text: string): string {
  return Array.from(text, (char) => `\\x${char.charCodeAt(0).toString(16).padStart(2, "0")}`).join("");
}

/** The syntax of one dialect. */
export class CsvSyntax {
  readonly #dialect: Dialect;
  /** The delimiter, for use in regular expressions. */
  readonly #delimiter: string;
  readonly #opening: RegExp;
  readonly #nextOpeningOrEnd: RegExp;
  readonly #field: RegExp;
  readonly #blank: RegExp;
  /** Matches an escape and the character that it stands before. */
  readonly #escaped: RegExp;
  /** Finds the next quote or escape. */
  readonly #nextSpecial: RegExp;

  constructor(dialect: Dialect) {
    const [delimiter = "", own, escape] = [dialect.delimiter, dialect.quote, dialect.escape].map(literal);
    const quote = own || "(?!)";
    const padding = dialect.isPadded ? " *(?! )" : ""; // the lookahead prevents quadratic backtracking
    this.#dialect = dialect;
    this.#delimiter = delimiter;
    this.#opening = new RegExp(`${padding}${quote}`, "y");
    this.#nextOpeningOrEnd = new RegExp(`${delimiter}${padding}${quote}|${dialect.newline}`, "g");
    const [plain, pair] = [`[^${own}${escape}]*`, own === escape ? quote + quote : `${escape}[^]`];
    const quoted = `${quote}${plain}(?:${pair}${plain})*${quote}`;
    const field = `${padding}(?:(${quoted})${padding}|(?!${quote})([^${delimiter}\\r\\n]*))`;
    this.#field = new RegExp(`${field}(?:(${delimiter})|\\r*\\n?$)`, "y");
    this.#blank = new RegExp(`^[${delimiter}\\s]*$`);
    this.#escaped = new RegExp(`${escape}([${own}${escape}])`, "g");
    this.#nextSpecial = new RegExp(`[${own}${escape}]`, "g");
  }

  /**
   * Returns the index after the newline that ends a record, or -1 if `text` ends first. `position` is the
   * start of the record or, with `inQuotes`, a place inside one of its quoted fields.
   */
  recordEnd(text: string, position: number, inQuotes = false): number {
    const { quote, escape, newline } = this.#dialect;
    if (!inQuotes && this.isComment(text, position)) return text.indexOf(newline, position) + 1 || -1;
    this.#opening.lastIndex = position;
    if (!inQuotes && this.#opening.test(text)) [position, inQuotes] = [this.#opening.lastIndex, true];
    for (;; inQuotes = true) {
      while (inQuotes) {
        this.#nextSpecial.lastIndex = position;
        if (!this.#nextSpecial.test(text)) return -1;
        position = this.#nextSpecial.lastIndex;
        if (escape === quote ? text[position] === quote : text[position - 1] === escape) position++;
        else inQuotes = false;
      }
      this.#nextOpeningOrEnd.lastIndex = position;
      if (!this.#nextOpeningOrEnd.test(text)) return -1;
      position = this.#nextOpeningOrEnd.lastIndex;
      if (text[position - 1] === newline) return position;
    }
  }

  /** Whether the record at `position` is a comment. */
  isComment(text: string, position = 0): boolean {
    const { comment } = this.#dialect;
    return comment !== "" && text.startsWith(comment, position);
  }

  /**
   * Returns an index at which a record provably starts in `window`, a part of a file; or -1.
   *
   * After a newline, a parser is in one of two states: between records, or inside quotes. Both are followed.
   * Where they reach the same record end, it is one whatever came before. A state is also ruled out if it
   * leads to a record above `maxRecordSize`, or to a quote that the file never closes. If that state was the
   * true one, the task before the boundary ends inside quotes and fails the job.
   */
  findBoundary(window: string, endsFile: boolean, maxRecordSize: number): number {
    const { newline } = this.#dialect;
    const first = window.indexOf(newline) + 1;
    if (first === 0) return -1;
    const text = endsFile ? window + newline : window;
    const RULED_OUT = Infinity;
    const advance = (from: number, inQuotes: boolean): number => {
      const end = this.recordEnd(text, from, inQuotes);
      const isOverlong = (end < 0 ? text.length : end - 1) - from > maxRecordSize;
      return isOverlong || (end < 0 && endsFile) ? RULED_OUT : end;
    };
    let [a, b] = [first, advance(first, true)];
    while (a !== b && a >= 0 && b >= 0 && Math.max(a, b) !== RULED_OUT) {
      if (a < b) a = advance(a, false);
      else b = advance(b, false);
    }
    return Math.min(a, b, window.length);
  }

  /** Whether a record has only delimiters and white space, as spreadsheets save an empty row. */
  isBlank(record: string): boolean {
    return this.#blank.test(record);
  }

  /** Splits one record of any width. Returns `undefined` if it has a misplaced quote or line break. */
  fieldsOf(record: string): string[] | undefined {
    const fields: string[] = [];
    this.#field.lastIndex = 0;
    for (let match; (match = this.#field.exec(record)) !== null;) {
      const [, quoted, plain = "", delimiter] = match;
      if (quoted !== undefined) fields.push(quoted.slice(1, -1).replace(this.#escaped, "$1"));
      else fields.push(this.#dialect.isPadded ? plain.trim() : plain);
      if (delimiter === undefined) return fields;
    }
    return undefined;
  }

  /**
   * Returns a sticky expression for one *regular* record: it has exactly `width` fields, is not blank, and
   * ends with `lineEnd`. The CSV library checks nothing, so it gets only such records. It also mishandles
   * single columns, padding, a leading BOM and other forms of quoting, which therefore are never regular.
   */
  regularRecord(width: number, lineEnd: string): RegExp {
    if (width < 2 || this.#dialect.isPadded) return /(?!)/y;
    const delimiter = this.#delimiter;
    const { quote, escape, comment } = this.#dialect;
    const quoted = quote === '"' && escape === '"' ? `${QUOTED}|` : "";
    const field = `(?:[^"${literal(quote)}${delimiter}\\r\\n][^${delimiter}\\r\\n]*|${quoted})`;
    const blank = `(?:${delimiter}|[^\\S\\r\\n${delimiter}])*[\\r\\n]`;
    return new RegExp(
      `(?!\\ufeff|${blank}${comment && `|${literal(comment)}`})${field}(?:${delimiter}${field}){${
        width - 1
      }}${lineEnd}`,
      "y",
    );
  }
}
