"""The 22 queries of TPC-H for Dask DataFrame, whose columns are in the order of the statements.

Dask prunes columns and chooses how to join, but keeps the order of joins, so the selective ones come first.
Results that are small are sorted by pandas on the client.
"""

import pandas as pd
from pandas import Timestamp as day


def within(column, start, end):
    return (column >= day(start)) & (column < day(end))


def revenue(items):
    return items.l_extendedprice * (1 - items.l_discount)


def join(left, right, left_on, right_on, how="inner"):
    return left.merge(right, left_on=left_on, right_on=right_on, how=how)


def ordered(frame, *keys):
    """Sorts a pandas frame. A key that begins with a minus sign is descending."""
    return frame.sort_values([key.lstrip("-") for key in keys], ascending=[key[0] != "-" for key in keys])


def sums(frame, keys, columns, **options):
    return frame.groupby(keys)[columns].sum(**options).reset_index()


def one(value):
    return pd.DataFrame({"value": [value]})


def nations_in(t, region):
    return join(t.nation, t.region[t.region.r_name == region], "n_regionkey", "r_regionkey")


def suppliers_in(t, nation):
    return join(t.supplier, t.nation[t.nation.n_name == nation], "s_nationkey", "n_nationkey")


def q1(t):
    items = t.lineitem[t.lineitem.l_shipdate <= day("1998-09-02")]
    items = items.assign(discounted=revenue(items), charge=revenue(items) * (1 + items.l_tax))
    totals = items.groupby(["l_returnflag", "l_linestatus"]).agg(
        sum_qty=("l_quantity", "sum"),
        sum_base_price=("l_extendedprice", "sum"),
        sum_disc_price=("discounted", "sum"),
        sum_charge=("charge", "sum"),
        avg_qty=("l_quantity", "mean"),
        avg_price=("l_extendedprice", "mean"),
        avg_disc=("l_discount", "mean"),
        count_order=("l_quantity", "count"),
    )
    return totals.compute().sort_index().reset_index()


def q2(t):
    parts = t.part[(t.part.p_size == 15) & t.part.p_type.str.endswith("BRASS")]
    suppliers = join(t.supplier, nations_in(t, "EUROPE"), "s_nationkey", "n_nationkey")
    offers = join(join(t.partsupp, parts, "ps_partkey", "p_partkey"), suppliers, "ps_suppkey", "s_suppkey")
    lowest = offers.groupby("p_partkey").ps_supplycost.min().reset_index()
    best = offers.merge(lowest, on=["p_partkey", "ps_supplycost"])
    best = best[["s_acctbal", "s_name", "n_name", "p_partkey", "p_mfgr", "s_address", "s_phone", "s_comment"]]
    return ordered(best.compute(), "-s_acctbal", "n_name", "s_name", "p_partkey").head(100)


def q3(t):
    customers = t.customer[t.customer.c_mktsegment == "BUILDING"]
    orders = join(t.orders[t.orders.o_orderdate < day("1995-03-15")], customers, "o_custkey", "c_custkey")
    items = join(t.lineitem[t.lineitem.l_shipdate > day("1995-03-15")], orders, "l_orderkey", "o_orderkey")
    totals = sums(items.assign(revenue=revenue(items)), ["l_orderkey", "o_orderdate", "o_shippriority"], "revenue")
    best = ordered(totals.nlargest(10, "revenue").compute(), "-revenue", "o_orderdate")
    return best[["l_orderkey", "revenue", "o_orderdate", "o_shippriority"]]


def q4(t):
    orders = t.orders[within(t.orders.o_orderdate, "1993-07-01", "1993-10-01")]
    late = t.lineitem[t.lineitem.l_commitdate < t.lineitem.l_receiptdate]
    orders = join(late, orders, "l_orderkey", "o_orderkey")[["o_orderkey", "o_orderpriority"]].drop_duplicates()
    return orders.groupby("o_orderpriority").size().compute().sort_index().reset_index()


def q5(t):
    customers = join(t.customer, nations_in(t, "ASIA"), "c_nationkey", "n_nationkey")
    orders = t.orders[within(t.orders.o_orderdate, "1994-01-01", "1995-01-01")]
    items = join(t.lineitem, join(orders, customers, "o_custkey", "c_custkey"), "l_orderkey", "o_orderkey")
    items = join(items, t.supplier, ["l_suppkey", "c_nationkey"], ["s_suppkey", "s_nationkey"])
    return ordered(sums(items.assign(revenue=revenue(items)), "n_name", "revenue").compute(), "-revenue")


def q6(t):
    items = t.lineitem
    is_cheap = (items.l_discount >= 0.05) & (items.l_discount <= 0.07) & (items.l_quantity < 24)
    items = items[within(items.l_shipdate, "1994-01-01", "1995-01-01") & is_cheap]
    return one((items.l_extendedprice * items.l_discount).sum().compute())


def q7(t):
    nations = t.nation[t.nation.n_name.isin(["FRANCE", "GERMANY"])][["n_nationkey", "n_name"]]
    suppliers = join(t.supplier, nations.rename(columns={"n_name": "seller"}), "s_nationkey", "n_nationkey")
    customers = join(t.customer, nations.rename(columns={"n_name": "buyer"}), "c_nationkey", "n_nationkey")
    orders = join(t.orders, customers, "o_custkey", "c_custkey")[["o_orderkey", "buyer"]]
    items = t.lineitem[within(t.lineitem.l_shipdate, "1995-01-01", "1997-01-01")]
    items = join(join(items, suppliers, "l_suppkey", "s_suppkey"), orders, "l_orderkey", "o_orderkey")
    items = items[items.seller != items.buyer]
    items = items.assign(year=items.l_shipdate.dt.year, revenue=revenue(items))
    return ordered(sums(items, ["seller", "buyer", "year"], "revenue").compute(), "seller", "buyer", "year")


def q8(t):
    items = join(t.lineitem, t.part[t.part.p_type == "ECONOMY ANODIZED STEEL"], "l_partkey", "p_partkey")
    customers = join(t.customer, nations_in(t, "AMERICA")[["n_nationkey"]], "c_nationkey", "n_nationkey")
    orders = t.orders[within(t.orders.o_orderdate, "1995-01-01", "1997-01-01")]
    orders = join(orders, customers, "o_custkey", "c_custkey")[["o_orderkey", "o_orderdate"]]
    suppliers = join(t.supplier, t.nation, "s_nationkey", "n_nationkey")
    items = join(join(items, orders, "l_orderkey", "o_orderkey"), suppliers, "l_suppkey", "s_suppkey")
    volume = revenue(items)
    items = items.assign(year=items.o_orderdate.dt.year, total=volume, brazil=volume.where(items.n_name == "BRAZIL", 0))
    totals = ordered(sums(items, "year", ["brazil", "total"]).compute(), "year")
    return totals.assign(share=totals.brazil / totals.total)[["year", "share"]]


def q9(t):
    offers = join(t.partsupp, t.part[t.part.p_name.str.contains("green", regex=False)], "ps_partkey", "p_partkey")
    offers = join(offers, join(t.supplier, t.nation, "s_nationkey", "n_nationkey"), "ps_suppkey", "s_suppkey")
    items = join(t.lineitem, offers, ["l_partkey", "l_suppkey"], ["ps_partkey", "ps_suppkey"])
    items = join(items, t.orders, "l_orderkey", "o_orderkey")
    profit = revenue(items) - items.ps_supplycost * items.l_quantity
    items = items.assign(year=items.o_orderdate.dt.year, profit=profit)
    return ordered(sums(items, ["n_name", "year"], "profit").compute(), "n_name", "-year")


def q10(t):
    orders = t.orders[within(t.orders.o_orderdate, "1993-10-01", "1994-01-01")]
    items = join(t.lineitem[t.lineitem.l_returnflag == "R"], orders, "l_orderkey", "o_orderkey")
    best = sums(items.assign(revenue=revenue(items)), "o_custkey", "revenue").nlargest(20, "revenue")
    best = join(join(t.customer, best, "c_custkey", "o_custkey"), t.nation, "c_nationkey", "n_nationkey")
    best = best[["c_custkey", "c_name", "revenue", "c_acctbal", "n_name", "c_address", "c_phone", "c_comment"]]
    return ordered(best.compute(), "-revenue")


def q11(t):
    offers = join(t.partsupp, suppliers_in(t, "GERMANY"), "ps_suppkey", "s_suppkey")
    totals = sums(offers.assign(stock=offers.ps_supplycost * offers.ps_availqty), "ps_partkey", "stock")
    return ordered(totals[totals.stock > totals.stock.sum() * 0.0001 / t.scale].compute(), "-stock")


def q12(t):
    items = t.lineitem
    is_late = (items.l_shipdate < items.l_commitdate) & (items.l_commitdate < items.l_receiptdate)
    is_due = within(items.l_receiptdate, "1994-01-01", "1995-01-01")
    items = items[items.l_shipmode.isin(["MAIL", "SHIP"]) & is_late & is_due]
    items = join(t.orders, items, "o_orderkey", "l_orderkey")
    high = items.o_orderpriority.isin(["1-URGENT", "2-HIGH"]).astype("int64")
    return ordered(sums(items.assign(high=high, low=1 - high), "l_shipmode", ["high", "low"]).compute(), "l_shipmode")


def q13(t):
    orders = t.orders[~t.orders.o_comment.str.contains("special.*requests")]
    counts = orders.groupby("o_custkey").o_orderkey.count().reset_index()
    counts = join(t.customer, counts, "c_custkey", "o_custkey", "left").o_orderkey.fillna(0).astype("int64")
    return ordered(counts.value_counts().compute().reset_index(), "-count", "-o_orderkey")


def q14(t):
    items = t.lineitem[within(t.lineitem.l_shipdate, "1995-09-01", "1995-10-01")]
    items = join(items, t.part, "l_partkey", "p_partkey")
    volume = revenue(items)
    return one((100 * volume.where(items.p_type.str.startswith("PROMO"), 0).sum() / volume.sum()).compute())


def q15(t):
    items = t.lineitem[within(t.lineitem.l_shipdate, "1996-01-01", "1996-04-01")]
    totals = sums(items.assign(revenue=revenue(items)), "l_suppkey", "revenue")
    best = join(t.supplier, totals[totals.revenue == totals.revenue.max()], "s_suppkey", "l_suppkey")
    return ordered(best[["s_suppkey", "s_name", "s_address", "s_phone", "revenue"]].compute(), "s_suppkey")


def q16(t):
    keys = ["p_brand", "p_type", "p_size"]
    is_other = (t.part.p_brand != "Brand#45") & ~t.part.p_type.str.startswith("MEDIUM POLISHED")
    parts = t.part[is_other & t.part.p_size.isin([49, 14, 23, 45, 19, 3, 36, 9])]
    good = t.supplier[~t.supplier.s_comment.str.contains("Customer.*Complaints")]
    offers = join(join(t.partsupp, parts, "ps_partkey", "p_partkey"), good, "ps_suppkey", "s_suppkey")
    counts = offers[[*keys, "ps_suppkey"]].drop_duplicates().groupby(keys).size()
    return ordered(counts.compute().reset_index(name="suppliers"), "-suppliers", *keys)


def q17(t):
    parts = t.part[(t.part.p_brand == "Brand#23") & (t.part.p_container == "MED BOX")]
    items = join(t.lineitem, parts, "l_partkey", "p_partkey")[["l_partkey", "l_quantity", "l_extendedprice"]]
    usual = items.groupby("l_partkey").l_quantity.mean().rename("usual").reset_index()
    items = items.merge(usual, on="l_partkey")
    return one(items[items.l_quantity < 0.2 * items.usual].l_extendedprice.sum().compute() / 7)


def q18(t):
    totals = sums(t.lineitem, "l_orderkey", "l_quantity", split_out=True)
    large = totals[totals.l_quantity > 300].repartition(npartitions=1)
    orders = join(t.orders, large, "o_orderkey", "l_orderkey").nlargest(100, "o_totalprice")
    orders = join(t.customer, orders, "c_custkey", "o_custkey")
    orders = orders[["c_name", "c_custkey", "o_orderkey", "o_orderdate", "o_totalprice", "l_quantity"]]
    return ordered(orders.compute(), "-o_totalprice", "o_orderdate")


def q19(t):
    items = t.lineitem
    is_by_air = items.l_shipmode.isin(["AIR", "AIR REG"]) & (items.l_shipinstruct == "DELIVER IN PERSON")
    parts = t.part[t.part.p_brand.isin(["Brand#12", "Brand#23", "Brand#34"]) & (t.part.p_size <= 15)]
    items = join(items[is_by_air & (items.l_quantity <= 30)], parts, "l_partkey", "p_partkey")

    def kind(brand, containers, quantity, size):
        is_part = (items.p_brand == brand) & items.p_container.isin(containers) & items.p_size.between(1, size)
        return is_part & items.l_quantity.between(quantity, quantity + 10)

    small = kind("Brand#12", ["SM CASE", "SM BOX", "SM PACK", "SM PKG"], 1, 5)
    medium = kind("Brand#23", ["MED BAG", "MED BOX", "MED PKG", "MED PACK"], 10, 10)
    large = kind("Brand#34", ["LG CASE", "LG BOX", "LG PACK", "LG PKG"], 20, 15)
    return one(revenue(items[small | medium | large]).sum().compute())


def q20(t):
    items = t.lineitem[within(t.lineitem.l_shipdate, "1994-01-01", "1995-01-01")]
    offers = join(t.partsupp, t.part[t.part.p_name.str.startswith("forest")], "ps_partkey", "p_partkey")
    suppliers = suppliers_in(t, "CANADA")
    offers = join(offers, suppliers[["s_suppkey"]], "ps_suppkey", "s_suppkey")
    items = join(items, offers, ["l_partkey", "l_suppkey"], ["ps_partkey", "ps_suppkey"])
    sold = items.groupby(["ps_partkey", "ps_suppkey"]).agg({"ps_availqty": "max", "l_quantity": "sum"})
    stocked = sold[sold.ps_availqty > 0.5 * sold.l_quantity].reset_index()[["ps_suppkey"]].drop_duplicates()
    return ordered(join(suppliers, stocked, "s_suppkey", "ps_suppkey")[["s_name", "s_address"]].compute(), "s_name")


def q21(t):
    items = t.lineitem.assign(is_late=t.lineitem.l_receiptdate > t.lineitem.l_commitdate)
    items = items[["l_orderkey", "l_suppkey", "is_late"]]
    late = join(items[items.is_late], suppliers_in(t, "SAUDI ARABIA"), "l_suppkey", "s_suppkey")
    late = join(late, t.orders[t.orders.o_orderstatus == "F"], "l_orderkey", "o_orderkey")
    late = late.groupby(["o_orderkey", "s_suppkey", "s_name"]).is_late.count().rename("lines").reset_index()
    others = join(items, late, "l_orderkey", "o_orderkey")
    others = others[others.l_suppkey != others.s_suppkey]
    others = sums(others, ["o_orderkey", "s_name", "lines"], "is_late")
    return ordered(sums(others[others.is_late == 0], "s_name", "lines").compute(), "-lines", "s_name").head(100)


def q22(t):
    customers = t.customer.assign(code=t.customer.c_phone.str.slice(0, 2))
    customers = customers[customers.code.isin(["13", "31", "23", "29", "30", "18", "17"])]
    rich = customers[customers.c_acctbal > customers[customers.c_acctbal > 0].c_acctbal.mean()]
    rich = join(rich, t.orders[["o_custkey"]].drop_duplicates(), "c_custkey", "o_custkey", "left")
    idle = rich[rich.o_custkey.isna()]
    return idle.groupby("code").c_acctbal.agg(["count", "sum"]).compute().sort_index().reset_index()
