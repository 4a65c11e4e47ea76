/** The 22 queries of TPC-H, written with the operators of a Table. `tpch_sql.ts` has them in SQL. */

import type { Submitter } from "../../../mod.ts";
import { readParquet, sql, type Table } from "../../../table.ts";
import { TPCH_TABLES } from "./tpch_data.ts";

type Tables = Record<typeof TPCH_TABLES[number], Table>;

const REVENUE = "l_extendedprice * (1 - l_discount)";

/** Returns the tables that `writeTpch` has written. */
export function readTpch(client: Submitter, folder: string): Tables {
  return Object.fromEntries(
    TPCH_TABLES.map((name) => [name, readParquet(client, `${folder}/${name}`)]),
  ) as Tables;
}

function nationsIn({ nation, region }: Tables, name: string): Table {
  return nation.join(region.filter(sql`r_name = ${name}`), { n_regionkey: "r_regionkey" });
}

function suppliersIn({ supplier, nation }: Tables, name: string): Table {
  return supplier.join(nation.filter(sql`n_name = ${name}`), { s_nationkey: "n_nationkey" });
}

function between(column: string, first: string, end: string): string {
  return `${column} >= date '${first}' and ${column} < date '${end}'`;
}

/** Returns the value of a scalar subquery as text, which keeps all digits. */
async function scalar(table: Table, expression: string): Promise<string> {
  const [row] = await table.aggregate([], { value: `(${expression})::varchar` }).toArray();
  return row?.["value"] as string;
}

/** The queries, by number. */
export const TPCH_QUERIES: Readonly<Record<number, (tables: Tables) => Table | Promise<Table>>> = {
  1: ({ lineitem }) =>
    lineitem.filter("l_shipdate <= date '1998-09-02'")
      .aggregate(["l_returnflag", "l_linestatus"], {
        sum_qty: "sum(l_quantity)",
        sum_base_price: "sum(l_extendedprice)",
        sum_disc_price: `sum(${REVENUE})`,
        sum_charge: `sum(${REVENUE} * (1 + l_tax))::double`,
        avg_qty: "avg(l_quantity)",
        avg_price: "avg(l_extendedprice)",
        avg_disc: "avg(l_discount)",
        count_order: "count(*)",
      })
      .sort({ l_returnflag: "asc", l_linestatus: "asc" }),

  2: (t) =>
    t.partsupp.join(t.part.filter("p_size = 15 and p_type like '%BRASS'"), { ps_partkey: "p_partkey" })
      .join(t.supplier.join(nationsIn(t, "EUROPE"), { s_nationkey: "n_nationkey" }), {
        ps_suppkey: "s_suppkey",
      })
      .window(["p_partkey"], { lowest: "min(ps_supplycost) over ()" })
      .filter("ps_supplycost = lowest")
      .select("s_acctbal", "s_name", "n_name", "p_partkey", "p_mfgr", "s_address", "s_phone", "s_comment")
      .sort({ s_acctbal: "desc", n_name: "asc", s_name: "asc", p_partkey: "asc" }, { limit: 100 }),

  3({ customer, orders, lineitem }) {
    const open = orders.filter("o_orderdate < date '1995-03-15'")
      .join(customer.filter("c_mktsegment = 'BUILDING'"), { o_custkey: "c_custkey" });
    return lineitem.filter("l_shipdate > date '1995-03-15'")
      .join(open, { l_orderkey: "o_orderkey" })
      .aggregate(["l_orderkey", "o_orderdate", "o_shippriority"], { revenue: `sum(${REVENUE})` })
      .select("l_orderkey", "revenue", "o_orderdate", "o_shippriority")
      .sort({ revenue: "desc", o_orderdate: "asc" }, { limit: 10 });
  },

  4: ({ orders, lineitem }) =>
    orders.filter(between("o_orderdate", "1993-07-01", "1993-10-01"))
      .join(lineitem.filter("l_commitdate < l_receiptdate"), { o_orderkey: "l_orderkey" }, { how: "semi" })
      .aggregate(["o_orderpriority"], { order_count: "count(*)" })
      .sort({ o_orderpriority: "asc" }),

  5(t) {
    const customers = t.customer.join(nationsIn(t, "ASIA"), { c_nationkey: "n_nationkey" });
    const orders = t.orders.filter(between("o_orderdate", "1994-01-01", "1995-01-01")).join(customers, {
      o_custkey: "c_custkey",
    });
    return t.lineitem.join(orders, { l_orderkey: "o_orderkey" })
      .join(t.supplier, { l_suppkey: "s_suppkey", c_nationkey: "s_nationkey" })
      .aggregate(["n_name"], { revenue: `sum(${REVENUE})` })
      .sort({ revenue: "desc" });
  },

  6: ({ lineitem }) =>
    lineitem.filter(between("l_shipdate", "1994-01-01", "1995-01-01"))
      .filter("l_discount between 0.05 and 0.07 and l_quantity < 24")
      .aggregate([], { revenue: "sum(l_extendedprice * l_discount)" }),

  7(t) {
    const nations = t.nation.filter(sql`n_name in ${["FRANCE", "GERMANY"]}`);
    const suppliers = t.supplier.join(
      nations.select({ s_nationkey: "n_nationkey", supp_nation: "n_name" }),
      "s_nationkey",
    );
    const customers = t.customer.join(
      nations.select({ c_nationkey: "n_nationkey", cust_nation: "n_name" }),
      "c_nationkey",
    );
    return t.lineitem.filter(between("l_shipdate", "1995-01-01", "1997-01-01"))
      .join(suppliers, { l_suppkey: "s_suppkey" })
      .join(t.orders.join(customers, { o_custkey: "c_custkey" }), { l_orderkey: "o_orderkey" })
      .filter("supp_nation <> cust_nation")
      .withColumns({ l_year: "year(l_shipdate)" })
      .aggregate(["supp_nation", "cust_nation", "l_year"], { revenue: `sum(${REVENUE})` })
      .sort({ supp_nation: "asc", cust_nation: "asc", l_year: "asc" });
  },

  8(t) {
    const customers = t.customer.join(
      nationsIn(t, "AMERICA"),
      { c_nationkey: "n_nationkey" },
      { how: "semi" },
    );
    const orders = t.orders.filter(between("o_orderdate", "1995-01-01", "1997-01-01")).join(customers, {
      o_custkey: "c_custkey",
    });
    return t.lineitem.join(t.part.filter("p_type = 'ECONOMY ANODIZED STEEL'"), { l_partkey: "p_partkey" })
      .join(orders, { l_orderkey: "o_orderkey" })
      .join(t.supplier.join(t.nation, { s_nationkey: "n_nationkey" }), { l_suppkey: "s_suppkey" })
      .withColumns({ o_year: "year(o_orderdate)", volume: REVENUE })
      .aggregate(["o_year"], {
        mkt_share: "sum(case when n_name = 'BRAZIL' then volume else 0 end) / sum(volume)",
      })
      .sort({ o_year: "asc" });
  },

  9(t) {
    const supplies = t.partsupp.join(t.part.filter("p_name like '%green%'"), { ps_partkey: "p_partkey" })
      .join(t.supplier.join(t.nation, { s_nationkey: "n_nationkey" }), { ps_suppkey: "s_suppkey" });
    return t.lineitem.join(supplies, { l_partkey: "ps_partkey", l_suppkey: "ps_suppkey" })
      .join(t.orders, { l_orderkey: "o_orderkey" })
      .withColumns({ nation: "n_name", o_year: "year(o_orderdate)" })
      .aggregate(["nation", "o_year"], { sum_profit: `sum(${REVENUE} - ps_supplycost * l_quantity)` })
      .sort({ nation: "asc", o_year: "desc" });
  },

  10: (t) =>
    t.lineitem.filter("l_returnflag = 'R'")
      .join(t.orders.filter(between("o_orderdate", "1993-10-01", "1994-01-01")), { l_orderkey: "o_orderkey" })
      .aggregate(["o_custkey"], { revenue: `sum(${REVENUE})` })
      .join(t.customer.join(t.nation, { c_nationkey: "n_nationkey" }), { o_custkey: "c_custkey" })
      .select("c_custkey", "c_name", "revenue", "c_acctbal", "n_name", "c_address", "c_phone", "c_comment")
      .sort({ revenue: "desc" }, { limit: 20 }),

  async 11(t) {
    const stock = t.partsupp.join(suppliersIn(t, "GERMANY"), { ps_suppkey: "s_suppkey" });
    const total = await scalar(stock, "sum(ps_supplycost * ps_availqty)");
    return stock.aggregate(["ps_partkey"], { value: "sum(ps_supplycost * ps_availqty)" })
      .filter(sql`value > ${total}::decimal(30,2) * 0.0001`)
      .sort({ value: "desc", ps_partkey: "asc" });
  },

  12: ({ orders, lineitem }) =>
    lineitem.filter(
      "l_shipmode in ('MAIL', 'SHIP') and l_commitdate < l_receiptdate and l_shipdate < l_commitdate",
    )
      .filter(between("l_receiptdate", "1994-01-01", "1995-01-01"))
      .join(orders.withColumns({ is_high: "o_orderpriority in ('1-URGENT', '2-HIGH')" }), {
        l_orderkey: "o_orderkey",
      })
      .aggregate(["l_shipmode"], {
        high_line_count: "sum(is_high::integer)",
        low_line_count: "sum((not is_high)::integer)",
      })
      .sort({ l_shipmode: "asc" }),

  13: ({ customer, orders }) =>
    customer.join(
      orders.filter("o_comment not like '%special%requests%'"),
      { c_custkey: "o_custkey" },
      { how: "left" },
    )
      .aggregate(["c_custkey"], { c_count: "count(o_orderkey)" })
      .aggregate(["c_count"], { custdist: "count(*)" })
      .sort({ custdist: "desc", c_count: "desc" }),

  14: ({ lineitem, part }) =>
    lineitem.filter(between("l_shipdate", "1995-09-01", "1995-10-01"))
      .join(part, { l_partkey: "p_partkey" })
      .aggregate([], {
        promo_revenue:
          `100.00 * sum(case when p_type like 'PROMO%' then ${REVENUE} else 0 end) / sum(${REVENUE})`,
      }),

  15({ lineitem, supplier }) {
    const revenues = lineitem.filter(between("l_shipdate", "1996-01-01", "1996-04-01"))
      .aggregate(["l_suppkey"], { total_revenue: `sum(${REVENUE})` });
    return revenues.join(revenues.aggregate([], { total_revenue: "max(total_revenue)" }), "total_revenue")
      .join(supplier, { l_suppkey: "s_suppkey" })
      .select("s_suppkey", "s_name", "s_address", "s_phone", "total_revenue")
      .sort({ s_suppkey: "asc" });
  },

  16({ partsupp, part, supplier }) {
    const parts = part.filter("p_brand <> 'Brand#45' and p_type not like 'MEDIUM POLISHED%'")
      .filter(sql`p_size in ${[49, 14, 23, 45, 19, 3, 36, 9]}`);
    return partsupp.join(parts, { ps_partkey: "p_partkey" })
      .join(
        supplier.filter("s_comment like '%Customer%Complaints%'"),
        { ps_suppkey: "s_suppkey" },
        { how: "anti" },
      )
      .aggregate(["p_brand", "p_type", "p_size"], { supplier_cnt: "count(distinct ps_suppkey)" })
      .sort({ supplier_cnt: "desc", p_brand: "asc", p_type: "asc", p_size: "asc" });
  },

  17: ({ lineitem, part }) =>
    lineitem.join(part.filter("p_brand = 'Brand#23' and p_container = 'MED BOX'"), { l_partkey: "p_partkey" })
      .window(["p_partkey"], { usual: "avg(l_quantity) over ()" })
      .filter("l_quantity < 0.2 * usual")
      .aggregate([], { avg_yearly: "sum(l_extendedprice) / 7.0" }),

  18({ customer, orders, lineitem }) {
    const large = lineitem.aggregate(["l_orderkey"], { quantity: "sum(l_quantity)" }).filter(
      "quantity > 300",
    );
    return orders.join(large, { o_orderkey: "l_orderkey" })
      .join(customer, { o_custkey: "c_custkey" })
      .select("c_name", "c_custkey", "o_orderkey", "o_orderdate", "o_totalprice", "quantity")
      .sort({ o_totalprice: "desc", o_orderdate: "asc" }, { limit: 100 });
  },

  19({ lineitem, part }) {
    const kind = (
      brand: string,
      containers: string[],
      least: number,
      largest: number,
    ) => sql`(p_brand = ${brand} and p_container in ${containers} and p_size between 1 and ${largest}
        and l_quantity between ${least} and ${least + 10})`;
    const small = kind("Brand#12", ["SM CASE", "SM BOX", "SM PACK", "SM PKG"], 1, 5);
    const medium = kind("Brand#23", ["MED BAG", "MED BOX", "MED PKG", "MED PACK"], 10, 10);
    const large = kind("Brand#34", ["LG CASE", "LG BOX", "LG PACK", "LG PKG"], 20, 15);
    return lineitem.filter("l_shipmode in ('AIR', 'AIR REG') and l_shipinstruct = 'DELIVER IN PERSON'")
      .join(part, { l_partkey: "p_partkey" })
      .filter(sql`${small} or ${medium} or ${large}`)
      .aggregate([], { revenue: `sum(${REVENUE})` });
  },

  20(t) {
    const excess = t.lineitem.filter(between("l_shipdate", "1994-01-01", "1995-01-01"))
      .join(t.part.filter("p_name like 'forest%'"), { l_partkey: "p_partkey" }, { how: "semi" })
      .aggregate(["l_partkey", "l_suppkey"], { shipped: "sum(l_quantity)" })
      .join(t.partsupp, { l_partkey: "ps_partkey", l_suppkey: "ps_suppkey" })
      .filter("ps_availqty > 0.5 * shipped");
    return suppliersIn(t, "CANADA").join(excess, { s_suppkey: "ps_suppkey" }, { how: "semi" })
      .select("s_name", "s_address")
      .sort({ s_name: "asc" });
  },

  21(t) {
    const late = "filter (where l_receiptdate > l_commitdate)";
    // An order has another supplier, and no other that is late.
    return t.lineitem.join(
      t.orders.filter("o_orderstatus = 'F'"),
      { l_orderkey: "o_orderkey" },
      { how: "semi" },
    )
      .aggregate(["l_orderkey"], {
        is_shared: "min(l_suppkey) <> max(l_suppkey)",
        first_late: `min(l_suppkey) ${late}`,
        last_late: `max(l_suppkey) ${late}`,
        items: `count(*) ${late}`,
      })
      .filter("is_shared and first_late = last_late")
      .join(suppliersIn(t, "SAUDI ARABIA"), { first_late: "s_suppkey" })
      .aggregate(["s_name"], { numwait: "sum(items)::bigint" })
      .sort({ numwait: "desc", s_name: "asc" }, { limit: 100 });
  },

  async 22({ customer, orders }) {
    const customers = customer.withColumns({ cntrycode: "substring(c_phone, 1, 2)" })
      .filter(sql`cntrycode in ${["13", "31", "23", "29", "30", "18", "17"]}`);
    const average = await scalar(customers.filter("c_acctbal > 0"), "avg(c_acctbal)");
    return customers.filter(sql`c_acctbal > ${Number(average)}`)
      .join(orders, { c_custkey: "o_custkey" }, { how: "anti" })
      .aggregate(["cntrycode"], { numcust: "count(*)", totacctbal: "sum(c_acctbal)" })
      .sort({ cntrycode: "asc" });
  },
};
