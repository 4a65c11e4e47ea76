"""The 22 queries of TPC-H for Daft's DataFrame, whose columns are in the order of the statements.

Its SQL does not accept all of the statements. The selective joins come first, and rows that a query needs twice
are collected in the cluster.
"""

from datetime import datetime

from daft import col
from daft.functions import when

day = datetime.fromisoformat

REVENUE = (col("l_extendedprice") * (1 - col("l_discount"))).alias("revenue")


def within(column, start, end):
    return (col(column) >= day(start)) & (col(column) < day(end))


def join(left, right, left_on, right_on, how="inner"):
    return left.join(right, left_on=left_on, right_on=right_on, how=how)


def ordered(frame, *keys):
    """Sorts a frame. A key that begins with a minus sign is descending."""
    return frame.sort([key.lstrip("-") for key in keys], desc=[key[0] == "-" for key in keys])


def nations_in(t, region):
    return join(t.nation, t.region.where(col("r_name") == region), "n_regionkey", "r_regionkey")


def suppliers_in(t, nation):
    return join(t.supplier, t.nation.where(col("n_name") == nation), "s_nationkey", "n_nationkey")


def q1(t):
    items = t.lineitem.where(col("l_shipdate") <= day("1998-09-02"))
    totals = items.groupby("l_returnflag", "l_linestatus").agg(
        col("l_quantity").sum().alias("sum_qty"),
        col("l_extendedprice").sum().alias("sum_base_price"),
        REVENUE.sum().alias("sum_disc_price"),
        (REVENUE * (1 + col("l_tax"))).sum().alias("sum_charge"),
        col("l_quantity").mean().alias("avg_qty"),
        col("l_extendedprice").mean().alias("avg_price"),
        col("l_discount").mean().alias("avg_disc"),
        col("l_quantity").count().alias("count_order"),
    )
    return ordered(totals, "l_returnflag", "l_linestatus")


def q2(t):
    parts = t.part.where((col("p_size") == 15) & col("p_type").endswith("BRASS"))
    suppliers = join(t.supplier, nations_in(t, "EUROPE"), "s_nationkey", "n_nationkey")
    offers = join(join(t.partsupp, parts, "ps_partkey", "p_partkey"), suppliers, "ps_suppkey", "s_suppkey")
    lowest = offers.groupby("p_partkey").agg(col("ps_supplycost").min().alias("lowest"))
    best = offers.join(lowest, on="p_partkey").where(col("ps_supplycost") == col("lowest"))
    best = best.select("s_acctbal", "s_name", "n_name", "p_partkey", "p_mfgr", "s_address", "s_phone", "s_comment")
    return ordered(best, "-s_acctbal", "n_name", "s_name", "p_partkey").limit(100)


def q3(t):
    customers = t.customer.where(col("c_mktsegment") == "BUILDING")
    orders = join(t.orders.where(col("o_orderdate") < day("1995-03-15")), customers, "o_custkey", "c_custkey")
    items = join(t.lineitem.where(col("l_shipdate") > day("1995-03-15")), orders, "l_orderkey", "o_orderkey")
    totals = items.groupby("l_orderkey", "o_orderdate", "o_shippriority").agg(REVENUE.sum())
    totals = totals.select("l_orderkey", "revenue", "o_orderdate", "o_shippriority")
    return ordered(totals, "-revenue", "o_orderdate").limit(10)


def q4(t):
    orders = t.orders.where(within("o_orderdate", "1993-07-01", "1993-10-01"))
    late = t.lineitem.where(col("l_commitdate") < col("l_receiptdate"))
    orders = join(orders, late, "o_orderkey", "l_orderkey", "semi")
    return ordered(orders.groupby("o_orderpriority").agg(col("o_orderkey").count()), "o_orderpriority")


def q5(t):
    customers = join(t.customer, nations_in(t, "ASIA"), "c_nationkey", "n_nationkey")
    orders = t.orders.where(within("o_orderdate", "1994-01-01", "1995-01-01"))
    items = join(t.lineitem, join(orders, customers, "o_custkey", "c_custkey"), "l_orderkey", "o_orderkey")
    items = join(items, t.supplier, ["l_suppkey", "c_nationkey"], ["s_suppkey", "s_nationkey"])
    return ordered(items.groupby("n_name").agg(REVENUE.sum()), "-revenue")


def q6(t):
    is_cheap = col("l_discount").between(0.05, 0.07) & (col("l_quantity") < 24)
    items = t.lineitem.where(within("l_shipdate", "1994-01-01", "1995-01-01") & is_cheap)
    return items.agg((col("l_extendedprice") * col("l_discount")).sum())


def q7(t):
    nations = t.nation.where(col("n_name").is_in(["FRANCE", "GERMANY"]))
    sellers = nations.select(col("n_nationkey").alias("s_nationkey"), col("n_name").alias("seller"))
    buyers = nations.select(col("n_nationkey").alias("c_nationkey"), col("n_name").alias("buyer"))
    orders = join(t.orders, t.customer.join(buyers, on="c_nationkey"), "o_custkey", "c_custkey")
    items = t.lineitem.where(within("l_shipdate", "1995-01-01", "1997-01-01"))
    items = join(items, t.supplier.join(sellers, on="s_nationkey"), "l_suppkey", "s_suppkey")
    items = join(items, orders, "l_orderkey", "o_orderkey").where(col("seller") != col("buyer"))
    totals = items.with_column("year", col("l_shipdate").year()).groupby("seller", "buyer", "year").agg(REVENUE.sum())
    return ordered(totals, "seller", "buyer", "year")


def q8(t):
    items = join(t.lineitem, t.part.where(col("p_type") == "ECONOMY ANODIZED STEEL"), "l_partkey", "p_partkey")
    customers = join(t.customer, nations_in(t, "AMERICA"), "c_nationkey", "n_nationkey").select("c_custkey")
    orders = t.orders.where(within("o_orderdate", "1995-01-01", "1997-01-01"))
    orders = join(orders, customers, "o_custkey", "c_custkey")
    suppliers = join(t.supplier, t.nation, "s_nationkey", "n_nationkey")
    items = join(join(items, orders, "l_orderkey", "o_orderkey"), suppliers, "l_suppkey", "s_suppkey")
    brazil = when(col("n_name") == "BRAZIL", REVENUE).otherwise(0.0)
    items = items.select(col("o_orderdate").year().alias("year"), brazil.alias("brazil"), REVENUE)
    totals = items.groupby("year").sum("brazil", "revenue")
    return ordered(totals.select("year", col("brazil") / col("revenue")), "year")


def q9(t):
    offers = join(t.partsupp, t.part.where(col("p_name").contains("green")), "ps_partkey", "p_partkey")
    offers = join(offers, join(t.supplier, t.nation, "s_nationkey", "n_nationkey"), "ps_suppkey", "s_suppkey")
    items = join(t.lineitem, offers, ["l_partkey", "l_suppkey"], ["ps_partkey", "ps_suppkey"])
    items = join(items, t.orders, "l_orderkey", "o_orderkey").with_column("year", col("o_orderdate").year())
    profit = REVENUE - col("ps_supplycost") * col("l_quantity")
    return ordered(items.groupby("n_name", "year").agg(profit.sum()), "n_name", "-year")


def q10(t):
    orders = t.orders.where(within("o_orderdate", "1993-10-01", "1994-01-01"))
    items = join(t.lineitem.where(col("l_returnflag") == "R"), orders, "l_orderkey", "o_orderkey")
    best = ordered(items.groupby("o_custkey").agg(REVENUE.sum()), "-revenue").limit(20)
    best = join(join(t.customer, best, "c_custkey", "o_custkey"), t.nation, "c_nationkey", "n_nationkey")
    best = best.select("c_custkey", "c_name", "revenue", "c_acctbal", "n_name", "c_address", "c_phone", "c_comment")
    return ordered(best, "-revenue")


def q11(t):
    offers = join(t.partsupp, suppliers_in(t, "GERMANY"), "ps_suppkey", "s_suppkey")
    totals = offers.groupby("ps_partkey").agg((col("ps_supplycost") * col("ps_availqty")).sum().alias("stock"))
    totals = totals.collect()
    (whole,) = totals.sum("stock").to_pydict()["stock"]
    return ordered(totals.where(col("stock") > whole * 0.0001 / t.scale), "-stock")


def q12(t):
    is_late = (col("l_shipdate") < col("l_commitdate")) & (col("l_commitdate") < col("l_receiptdate"))
    is_due = within("l_receiptdate", "1994-01-01", "1995-01-01")
    items = t.lineitem.where(col("l_shipmode").is_in(["MAIL", "SHIP"]) & is_late & is_due)
    high = when(col("o_orderpriority").is_in(["1-URGENT", "2-HIGH"]), 1).otherwise(0)
    totals = join(t.orders, items, "o_orderkey", "l_orderkey").groupby("l_shipmode")
    return ordered(totals.agg(high.sum().alias("high"), (1 - high).sum().alias("low")), "l_shipmode")


def q13(t):
    orders = t.orders.where(~col("o_comment").regexp("special.*requests"))
    counts = orders.groupby("o_custkey").agg(col("o_orderkey").count().alias("orders"))
    counts = join(t.customer, counts, "c_custkey", "o_custkey", "left")
    counts = counts.with_column("orders", col("orders").fill_null(0))
    return ordered(counts.groupby("orders").agg(col("c_custkey").count()), "-c_custkey", "-orders")


def q14(t):
    items = join(t.lineitem.where(within("l_shipdate", "1995-09-01", "1995-10-01")), t.part, "l_partkey", "p_partkey")
    promoted = when(col("p_type").startswith("PROMO"), REVENUE).otherwise(0.0)
    return items.agg(promoted.sum().alias("promoted"), REVENUE.sum()).select(100 * col("promoted") / col("revenue"))


def q15(t):
    items = t.lineitem.where(within("l_shipdate", "1996-01-01", "1996-04-01"))
    totals = items.groupby("l_suppkey").agg(REVENUE.sum()).collect()
    (most,) = totals.max("revenue").to_pydict()["revenue"]
    best = join(t.supplier, totals.where(col("revenue") == most), "s_suppkey", "l_suppkey")
    return ordered(best.select("s_suppkey", "s_name", "s_address", "s_phone", "revenue"), "s_suppkey")


def q16(t):
    keys = ["p_brand", "p_type", "p_size"]
    is_other = (col("p_brand") != "Brand#45") & ~col("p_type").startswith("MEDIUM POLISHED")
    parts = t.part.where(is_other & col("p_size").is_in([49, 14, 23, 45, 19, 3, 36, 9]))
    bad = t.supplier.where(col("s_comment").regexp("Customer.*Complaints"))
    offers = join(join(t.partsupp, parts, "ps_partkey", "p_partkey"), bad, "ps_suppkey", "s_suppkey", "anti")
    counts = offers.select(*keys, "ps_suppkey").distinct().groupby(*keys).agg(col("ps_suppkey").count())
    return ordered(counts, "-ps_suppkey", *keys)


def q17(t):
    parts = t.part.where((col("p_brand") == "Brand#23") & (col("p_container") == "MED BOX"))
    items = join(t.lineitem, parts, "l_partkey", "p_partkey").select("l_partkey", "l_quantity", "l_extendedprice")
    items = items.collect()
    usual = items.groupby("l_partkey").agg(col("l_quantity").mean().alias("usual"))
    small = items.join(usual, on="l_partkey").where(col("l_quantity") < 0.2 * col("usual"))
    return small.sum("l_extendedprice").select(col("l_extendedprice") / 7)


def q18(t):
    large = t.lineitem.groupby("l_orderkey").sum("l_quantity").where(col("l_quantity") > 300)
    orders = ordered(join(t.orders, large, "o_orderkey", "l_orderkey"), "-o_totalprice", "o_orderdate").limit(100)
    orders = join(t.customer, orders, "c_custkey", "o_custkey")
    orders = orders.select("c_name", "c_custkey", "o_orderkey", "o_orderdate", "o_totalprice", "l_quantity")
    return ordered(orders, "-o_totalprice", "o_orderdate")


def q19(t):
    def kind(brand, containers, quantity, size):
        is_part = (col("p_brand") == brand) & col("p_container").is_in(containers) & col("p_size").between(1, size)
        return is_part & col("l_quantity").between(quantity, quantity + 10)

    small = kind("Brand#12", ["SM CASE", "SM BOX", "SM PACK", "SM PKG"], 1, 5)
    medium = kind("Brand#23", ["MED BAG", "MED BOX", "MED PKG", "MED PACK"], 10, 10)
    large = kind("Brand#34", ["LG CASE", "LG BOX", "LG PACK", "LG PKG"], 20, 15)
    is_by_air = col("l_shipmode").is_in(["AIR", "AIR REG"]) & (col("l_shipinstruct") == "DELIVER IN PERSON")
    parts = t.part.where(col("p_brand").is_in(["Brand#12", "Brand#23", "Brand#34"]) & (col("p_size") <= 15))
    items = join(t.lineitem.where(is_by_air & (col("l_quantity") <= 30)), parts, "l_partkey", "p_partkey")
    return items.where(small | medium | large).agg(REVENUE.sum())


def q20(t):
    items = t.lineitem.where(within("l_shipdate", "1994-01-01", "1995-01-01"))
    offers = join(t.partsupp, t.part.where(col("p_name").startswith("forest")), "ps_partkey", "p_partkey")
    suppliers = suppliers_in(t, "CANADA")
    offers = join(offers, suppliers.select("s_suppkey"), "ps_suppkey", "s_suppkey")
    items = join(items, offers, ["l_partkey", "l_suppkey"], ["ps_partkey", "ps_suppkey"])
    sold = items.groupby("ps_partkey", "ps_suppkey", "ps_availqty").sum("l_quantity")
    stocked = sold.where(col("ps_availqty") > 0.5 * col("l_quantity"))
    return ordered(join(suppliers, stocked, "s_suppkey", "ps_suppkey", "semi").select("s_name", "s_address"), "s_name")


def q21(t):
    is_late = col("l_receiptdate") > col("l_commitdate")
    late = join(t.lineitem.where(is_late), suppliers_in(t, "SAUDI ARABIA"), "l_suppkey", "s_suppkey")
    late = join(late, t.orders.where(col("o_orderstatus") == "F"), "l_orderkey", "o_orderkey")
    late = late.groupby("o_orderkey", "s_suppkey", "s_name").agg(col("l_orderkey").count().alias("lines"))
    items = t.lineitem.select("l_orderkey", "l_suppkey", when(is_late, 1).otherwise(0).alias("is_late"))
    others = join(items, late, "l_orderkey", "o_orderkey").where(col("l_suppkey") != col("s_suppkey"))
    alone = others.groupby("o_orderkey", "s_name", "lines").sum("is_late").where(col("is_late") == 0)
    return ordered(alone.groupby("s_name").sum("lines"), "-lines", "s_name").limit(100)


def q22(t):
    customers = t.customer.with_column("code", col("c_phone").left(2))
    customers = customers.where(col("code").is_in(["13", "31", "23", "29", "30", "18", "17"]))
    (usual,) = customers.where(col("c_acctbal") > 0).mean("c_acctbal").to_pydict()["c_acctbal"]
    idle = join(customers.where(col("c_acctbal") > usual), t.orders, "c_custkey", "o_custkey", "anti")
    return ordered(idle.groupby("code").agg(col("c_custkey").count(), col("c_acctbal").sum()), "code")
