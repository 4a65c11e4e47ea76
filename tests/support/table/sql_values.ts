/** Awkward values of every type of DuckDB, as SQL. */

const SIGNED = ["-128", "-1", "0", "1", "127"];
const UNSIGNED = ["0", "1", "127", "128", "255"];
const FLOATS = ["'nan'", "'-nan'", "'inf'", "'-inf'", "0", "'-0.0'", "1.5", "-1.5"];
const TIMES = ["'00:00:00'", "'00:00:00.000001'", "'12:00:00'", "'24:00:00'"];
const MOMENTS = [
  "'1969-12-31 23:59:59'",
  "'1970-01-01'",
  "'2024-02-29 12:00:00'",
  "'infinity'",
  "'-infinity'",
];
const SPANS = ["'1 month'", "'30 days'", "'31 days'", "'29 days'", "'720 hours'", "'-1 day'"];
const ZONED = ["'01:00:00+01'", "'00:00:00+00'", "'00:30:00+00'", "'23:00:00-05'", "'02:00:00+05'"];
const BITS = ["'1'", "'01'", "'0'", "'00'", "'10'", "'11111111'", "'111111111'"];

/** Values of each type, besides `NULL`. Some are equal although their bytes differ. */
export const VALUES: Record<string, string[]> = {
  "BOOLEAN": ["true", "false"],
  "TINYINT": SIGNED,
  "SMALLINT": [...SIGNED, "-32768", "32767"],
  "INTEGER": [...SIGNED, "-2147483648", "2147483647"],
  "BIGINT": [...SIGNED, "-9223372036854775808", "9223372036854775807"],
  "HUGEINT": [...SIGNED, "-18446744073709551617", "18446744073709551616"],
  "UTINYINT": UNSIGNED,
  "USMALLINT": [...UNSIGNED, "65535"],
  "UINTEGER": [...UNSIGNED, "4294967295"],
  "UBIGINT": [...UNSIGNED, "18446744073709551615"],
  "UHUGEINT": [...UNSIGNED, "18446744073709551616"],
  "BIGNUM": [...SIGNED, `'${"9".repeat(50)}'`, `'-${"9".repeat(50)}'`],
  "FLOAT": FLOATS,
  "DOUBLE": FLOATS,
  "DECIMAL(4,1)": [...SIGNED, "0.1"],
  "DECIMAL(9,2)": [...SIGNED, "0.01"],
  "DECIMAL(18,3)": [...SIGNED, "0.001"],
  "DECIMAL(38,10)": [...SIGNED, "0.0000000001", "-18446744073709551617"],
  // The long ones differ only after the length at which a sort cuts its samples.
  "VARCHAR": ["''", "'a'", "'A'", "'é'", "'a' || chr(0)", "repeat('x', 300) || 1", "repeat('x', 300) || 2"],
  "BLOB": ["''", "'\\x00'", "'\\x00\\x00'", "'\\x01'", "'\\x02'", "'\\xFF'"],
  "JSON": ["'1'", "'1.0'", "'null'", `'{"a": 1}'`, "'[]'"],
  "BIT": BITS,
  "UUID": ["0", "7", "8", "f"].map((digit) => `'${digit.repeat(32)}'`),
  "ENUM('low', 'it''s', 'high')": ["'low'", "'it''s'", "'high'"],
  "DATE": MOMENTS,
  "TIME": TIMES,
  "TIME_NS": [...TIMES, "'00:00:00.000000001'"],
  "TIMETZ": ZONED,
  "TIMESTAMP_S": MOMENTS,
  "TIMESTAMP_MS": MOMENTS,
  "TIMESTAMP": MOMENTS,
  "TIMESTAMP_NS": [...MOMENTS, "'1970-01-01 00:00:00.000000001'"],
  "TIMESTAMPTZ": [...MOMENTS, "'1970-01-01 01:00:00+01'"],
  "TIMESTAMPTZ_NS": [...MOMENTS, "'1970-01-01 01:00:00+01'"],
  "INTERVAL": SPANS,
  "GEOMETRY": ["'POINT(1 2)'", "'POINT(0 2)'", "'LINESTRING(0 0, 1 1)'"],
  "VARIANT": ["1", "1.0", "2.5", "-1", "10::bigint", "'a'", "true", "[1]", "{a: 1}"],
  "INTEGER[]": ["[]", "[null]", "[1]", "[1, null]", "[1, 2]", "[2]"],
  "DOUBLE[]": FLOATS.map((value) => `[${value}]`),
  "INTERVAL[][]": ["[]", "[null]", "[[null]]", ...SPANS.map((value) => `[[${value}]]`)],
  "TINYINT[2]": ["[1, 2]", "[2, 1]", "[1, null]", "[null, 1]"],
  "TIMETZ[1]": ZONED.map((value) => `[${value}]`),
  "STRUCT(a TINYINT)": ["{a: 1}", "{a: -1}", "{a: null}"],
  'STRUCT("a b" INTERVAL, c BIT[])': [
    `{"a b": null, c: null}`,
    ...BITS.map((bits, i) => `{"a b": ${SPANS[i % 3]}, c: [${bits}]}`),
  ],
  "TUPLE(INTERVAL, INTEGER)": ["(null, null)", ...SPANS.map((value, i) => `(${value}, ${i % 2})`)],
  "MAP(VARCHAR, INTEGER)": ["map {}", "map {'a': 1}", "map {'a': 1, 'b': 2}", "map {'b': 2, 'a': 1}"],
  "MAP(INTEGER, INTERVAL)": SPANS.map((value) => `map {1: ${value}}`),
  "UNION(n INTEGER, s VARCHAR)": ["1", "-1", "'a'", "'b'", "union_value(n := null)"],
  "UNION(n INTEGER, i INTERVAL)": ["1", ...SPANS.map((value) => `interval ${value}`)],
};
