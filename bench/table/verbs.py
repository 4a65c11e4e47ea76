"""The jobs of `verbs.ts` for Dask DataFrame. Where Dask lacks a method, the job has the usual way around it."""

import math

import dask
import dask.dataframe as dd
import pandas as pd
import pyarrow as pa


def total(values):
    rows, amount = dask.compute(values.size, values.sum())
    return [{"rows": rows, "total": amount}]


def verb_jobs(folder, rows):
    """Returns the jobs by name. Each reads its files anew, as a Table's job does."""
    objects = [{"id": i, "amount": i % 4000 / 4} for i in range(math.ceil(rows / 10))]

    def sales():
        return dd.read_parquet(f"{folder}/sales")

    def cities():
        return dd.read_parquet(f"{folder}/cities.parquet")

    def halves():
        frame = sales()
        return [frame[condition][["city", "amount"]] for condition in (frame.month <= 8, frame.month >= 5)]

    def describe():
        statistics = sales()[["amount", "tax"]].describe().compute()
        return statistics.T[["count", "mean", "std", "min", "max"]].to_dict("records")

    def value_counts():
        counts = sales().city.value_counts().compute().reset_index()
        return counts.sort_values(["count", "city"], ascending=[False, True]).to_dict("records")

    def sample():
        [kept] = total(sales().sample(frac=0.1, random_state=1).amount)
        return [{"tenths": round(10 * kept["rows"] / rows)}]

    def offset():
        frame = sales()[["amount"]].sort_values("amount").assign(one=1)
        return total(frame[frame.one.cumsum() > rows // 2].amount)

    def distinct():
        # drop_duplicates does not keep the order of a sort across partitions.
        shuffled = sales()[["city", "month", "amount"]].shuffle(["city", "month"])
        first = lambda part: part.sort_values("amount", ascending=False).drop_duplicates(["city", "month"])
        return total(shuffled.map_partitions(first).amount)

    def expression_key():
        frame = sales()
        return total(frame.groupby(frame.amount // 10).amount.max())

    def pivot():
        frame = sales()[["city", "month", "amount"]].categorize(["month"])
        wide = frame.pivot_table(index="city", columns="month", values="amount", aggfunc="sum")
        return total(wide[12])

    def unpivot():
        long = sales().melt(id_vars=["id"], value_vars=["amount", "tax"])
        return total(long.value)

    def explode():
        frame = sales()[["amount", "tags"]]
        return total(frame.assign(tags=frame.tags.str.split(",")).explode("tags").amount)

    def intersect():
        early, late = halves()
        return total(early.drop_duplicates().merge(late.drop_duplicates(), on=["city", "amount"]).amount)

    def difference():
        early, late = halves()
        both = early.drop_duplicates().merge(late.assign(found=1.0), on=["city", "amount"], how="left")
        return total(both[both.found.isna()].amount)

    def right_join():
        joined = sales().merge(cities(), on="city", how="right", suffixes=("", "_city"))
        return total(joined.id_city)

    def conditional_join():
        joined = sales().merge(cities().drop(columns="id"), on="city")
        return total(joined[joined.amount > joined.quota].amount)

    def cross_join():
        few = cities()
        joined = sales().assign(key=0).merge(few[few.id < 4][["quota"]].assign(key=0), on="key")
        return total(joined.amount * joined.quota)

    def join_asof():
        joined = dd.merge_asof(sales()[["id", "amount"]], dd.read_parquet(f"{folder}/rates.parquet"), on="id")
        return total(joined.amount * joined.rate)

    def to_columns():
        columns = {name: values.to_numpy() for name, values in sales()[["id", "city", "amount"]].compute().items()}
        return [{"rows": len(columns["city"]), "total": columns["amount"].sum()}]

    def to_arrow():
        table = pa.Table.from_pandas(sales()[["id", "city", "amount"]].compute(), preserve_index=False)
        sink = pa.BufferOutputStream()
        with pa.ipc.new_stream(sink, table.schema) as writer:
            writer.write_table(table)
        read = pa.ipc.open_stream(sink.getvalue()).read_all()
        return [{"rows": read.num_rows, "total": read["amount"].to_numpy().sum()}]

    return {
        "show": lambda: [{"rows": sales().head(10).to_string().count("city-")}],
        "head": lambda: [{"rows": len(sales().head(10))}],
        "describe": describe,
        "valueCounts": value_counts,
        "rename": lambda: total(sales().rename(columns={"amount": "net"}).net),
        "drop": lambda: total(sales().drop(columns=["tags", "tax"]).amount),
        "as": lambda: total(sales().astype({"month": "float64"}).month),
        "sample": sample,
        "offset": offset,
        "distinct by key": distinct,
        "expression as key": expression_key,
        "pivot": pivot,
        "unpivot": unpivot,
        "explode": explode,
        "union": lambda: total(dd.concat(halves()).drop_duplicates().amount),
        "intersect": intersect,
        "except": difference,
        "right join": right_join,
        "join with a condition": conditional_join,
        "cross join": cross_join,
        "joinAsof": join_asof,
        "fromRows": lambda: total(dd.from_pandas(pd.DataFrame(objects)).amount),
        "toColumns": to_columns,
        "toArrow": to_arrow,
    }
