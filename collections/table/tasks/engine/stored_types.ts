/**
 * Takes every SQL type through Parquet unchanged. DuckDB's own writer rounds or refuses some, such as
 * `HUGEINT` and `INTERVAL`, and its reader gives others another type. So a value is stored in a form that
 * Parquet keeps, and is restored with the type that it had.
 */

import { identifier, literal, RESERVED } from "../common/sql_text.ts";
import type { DuckDb, Type } from "./duckdb.ts";

/** The types whose values Parquet keeps. A cast restores those that come back in a wider type. */
const KEPT = new RegExp(
  "^(?:BOOLEAN|U?(?:TINYINT|SMALLINT|INTEGER|BIGINT)|DECIMAL|VARCHAR|ENUM|BLOB|UUID|DATE|" +
    "TIME|TIME_NS|TIMESTAMP.*)$",
);

/** Builds the expressions that store and restore the values of one type. */
export interface Codec {
  store(value: string): string;
  /** @param like An expression that has the original type. It is not evaluated. */
  restore(stored: string, like: string): string;
}

const castLike = (value: string, like: string) => `cast_to_type(${value}, ${like})`;
const unlessNull = (value: string, result: string) => `case when ${value} is not null then ${result} end`;
const struct = (fields: readonly string[]) =>
  `struct_pack(${fields.map((field, i) => `f${i} := ${field}`).join(", ")})`;
const fieldAt = (value: string, index: number) => `struct_extract_at(${value}, ${index + 1})`;

/** The codec of the types that a cast restores. */
export const AS_IT_IS: Codec = { store: (value) => value, restore: castLike };
const AS_TEXT: Codec = { store: (value) => `(${value})::VARCHAR`, restore: castLike };

/** For floats: a dictionary would give all NaNs the sign of the first. */
const asBits = (integer: string): Codec => ({
  store: (value) => `(${value})::BIT::${integer}`,
  restore: (stored, like) => castLike(`(${stored})::BIT`, like),
});

const OTHERS: Readonly<Record<string, Codec>> = {
  FLOAT: asBits("INTEGER"),
  DOUBLE: asBits("BIGINT"),
  SQLNULL: { store: () => "null::BOOLEAN", restore: () => "null" },
  GEOMETRY: {
    store: (value) => `st_aswkb(${value})`,
    restore: (stored, like) => castLike(`st_geomfromwkb(${stored})`, like),
  },
  VARIANT: AS_IT_IS, // its pieces are not Parquet; see `piece_formats.ts`
};

/**
 * Returns the codec of a type.
 *
 * @param depth The number of lists and maps around the value, each of which has a lambda parameter.
 */
export function codecOf(duckdb: DuckDb, type: Type, depth = 0): Codec {
  const id = duckdb.DuckDBTypeId[type.typeId] ?? "";
  const codecsOf = (types: readonly Type[]) => types.map((part) => codecOf(duckdb, part, depth + 1));
  const item = `${RESERVED}item_${depth}`;
  switch (id) {
    case "LIST":
    case "ARRAY":
      return listCodec(codecOf(duckdb, type.valueType, depth + 1), item);
    case "MAP":
      return mapCodec(listCodec(structCodec(codecsOf([type.keyType, type.valueType])), item));
    case "STRUCT":
      return type.entryTypes.length === 0 ? AS_TEXT : structCodec(codecsOf(type.entryTypes));
    case "UNION":
      return unionCodec(type.memberTags, codecsOf(type.memberTypes));
    default:
      return KEPT.test(id) ? AS_IT_IS : OTHERS[id] ?? AS_TEXT;
  }
}

function listCodec(codec: Codec, item: string): Codec {
  if (codec === AS_IT_IS) return codec;
  const each = (list: string, result: string) => `list_transform(${list}, lambda ${item}: ${result})`;
  return {
    store: (value) => each(value, codec.store(item)),
    restore: (stored, like) => castLike(each(stored, codec.restore(item, `(${like})[1]`)), like),
  };
}

function mapCodec(entries: Codec): Codec {
  if (entries === AS_IT_IS) return entries;
  return {
    store: (value) => entries.store(`map_entries(${value})`),
    restore: (stored, like) => `map_from_entries(${entries.restore(stored, `map_entries(${like})`)})`,
  };
}

function structCodec(fields: readonly Codec[]): Codec {
  if (fields.every((codec) => codec === AS_IT_IS)) return AS_IT_IS;
  return {
    store: (value) => unlessNull(value, struct(fields.map(({ store }, i) => store(fieldAt(value, i))))),
    restore(stored, like) {
      const values = fields.map(({ restore }, i) => restore(fieldAt(stored, i), fieldAt(like, i)));
      return unlessNull(stored, castLike(`row(${values.join(", ")})`, like));
    },
  };
}

/** A union is stored as a struct of its members, followed by its tag. */
function unionCodec(tags: readonly string[], members: readonly Codec[]): Codec {
  const memberAt = (value: string, index: number) => `union_extract(${value}, ${literal(tags[index] ?? "")})`;
  return {
    store: (value) =>
      struct([...members.map(({ store }, i) => store(memberAt(value, i))), `union_tag(${value})::VARCHAR`]),
    restore(stored, like) {
      const cases = members.map(({ restore }, i) => {
        const [tag, member] = [tags[i] ?? "", restore(fieldAt(stored, i), memberAt(like, i))];
        return `when ${literal(tag)} then ${castLike(`union_value(${identifier(tag)} := ${member})`, like)}`;
      });
      return `case ${fieldAt(stored, tags.length)} ${cases.join(" ")} end`;
    },
  };
}
