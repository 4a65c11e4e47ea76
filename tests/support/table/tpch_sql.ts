/** The 22 queries of TPC-H in SQL, with the parameters that its specification gives for validation. */

const REVENUE = "l_extendedprice * (1 - l_discount)";
const CODES = "('13', '31', '23', '29', '30', '18', '17')";

/**
 * The queries, by number. Query 1 casts the sum that has too many digits for a `number`. Query 11 has one
 * more sort key, because its values tie.
 */
export const TPCH_SQL: Readonly<Record<number, string>> = {
  1: `select l_returnflag, l_linestatus, sum(l_quantity) sum_qty, sum(l_extendedprice) sum_base_price,
      sum(${REVENUE}) sum_disc_price, sum(${REVENUE} * (1 + l_tax))::double sum_charge,
      avg(l_quantity) avg_qty, avg(l_extendedprice) avg_price, avg(l_discount) avg_disc, count(*) count_order
    from lineitem where l_shipdate <= date '1998-12-01' - interval 90 day group by 1, 2 order by 1, 2`,
  2: `select s_acctbal, s_name, n_name, p_partkey, p_mfgr, s_address, s_phone, s_comment
    from part, supplier, partsupp, nation, region
    where p_partkey = ps_partkey and s_suppkey = ps_suppkey and p_size = 15 and p_type like '%BRASS'
      and s_nationkey = n_nationkey and n_regionkey = r_regionkey and r_name = 'EUROPE'
      and ps_supplycost = (select min(ps_supplycost) from partsupp, supplier, nation, region
        where p_partkey = ps_partkey and s_suppkey = ps_suppkey and s_nationkey = n_nationkey
          and n_regionkey = r_regionkey and r_name = 'EUROPE')
    order by s_acctbal desc, n_name, s_name, p_partkey limit 100`,
  3: `select l_orderkey, sum(${REVENUE}) revenue, o_orderdate, o_shippriority from customer, orders, lineitem
    where c_mktsegment = 'BUILDING' and c_custkey = o_custkey and l_orderkey = o_orderkey
      and o_orderdate < date '1995-03-15' and l_shipdate > date '1995-03-15'
    group by all order by revenue desc, o_orderdate limit 10`,
  4: `select o_orderpriority, count(*) order_count from orders
    where o_orderdate >= date '1993-07-01' and o_orderdate < date '1993-10-01'
      and exists (from lineitem where l_orderkey = o_orderkey and l_commitdate < l_receiptdate)
    group by 1 order by 1`,
  5: `select n_name, sum(${REVENUE}) revenue from customer, orders, lineitem, supplier, nation, region
    where c_custkey = o_custkey and l_orderkey = o_orderkey and l_suppkey = s_suppkey
      and c_nationkey = s_nationkey and s_nationkey = n_nationkey and n_regionkey = r_regionkey
      and r_name = 'ASIA' and year(o_orderdate) = 1994
    group by 1 order by revenue desc`,
  6: `select sum(l_extendedprice * l_discount) revenue from lineitem
    where year(l_shipdate) = 1994 and l_discount between 0.06 - 0.01 and 0.06 + 0.01 and l_quantity < 24`,
  7: `select n1.n_name supp_nation, n2.n_name cust_nation, year(l_shipdate) l_year, sum(${REVENUE}) revenue
    from supplier, lineitem, orders, customer, nation n1, nation n2
    where s_suppkey = l_suppkey and o_orderkey = l_orderkey and c_custkey = o_custkey
      and s_nationkey = n1.n_nationkey and c_nationkey = n2.n_nationkey
      and (n1.n_name = 'FRANCE' and n2.n_name = 'GERMANY' or n1.n_name = 'GERMANY' and n2.n_name = 'FRANCE')
      and l_shipdate between date '1995-01-01' and date '1996-12-31'
    group by 1, 2, 3 order by 1, 2, 3`,
  8: `select year(o_orderdate) o_year,
      sum(case when n2.n_name = 'BRAZIL' then ${REVENUE} else 0 end) / sum(${REVENUE}) mkt_share
    from part, supplier, lineitem, orders, customer, nation n1, nation n2, region
    where p_partkey = l_partkey and s_suppkey = l_suppkey and l_orderkey = o_orderkey and o_custkey = c_custkey
      and c_nationkey = n1.n_nationkey and n1.n_regionkey = r_regionkey and r_name = 'AMERICA'
      and s_nationkey = n2.n_nationkey and o_orderdate between date '1995-01-01' and date '1996-12-31'
      and p_type = 'ECONOMY ANODIZED STEEL'
    group by 1 order by 1`,
  9: `select n_name nation, year(o_orderdate) o_year, sum(${REVENUE} - ps_supplycost * l_quantity) sum_profit
    from part, supplier, lineitem, partsupp, orders, nation
    where s_suppkey = l_suppkey and ps_suppkey = l_suppkey and ps_partkey = l_partkey and p_partkey = l_partkey
      and o_orderkey = l_orderkey and s_nationkey = n_nationkey and p_name like '%green%'
    group by 1, 2 order by 1, 2 desc`,
  10: `select c_custkey, c_name, sum(${REVENUE}) revenue, c_acctbal, n_name, c_address, c_phone, c_comment
    from customer, orders, lineitem, nation
    where c_custkey = o_custkey and l_orderkey = o_orderkey and o_orderdate >= date '1993-10-01'
      and o_orderdate < date '1994-01-01' and l_returnflag = 'R' and c_nationkey = n_nationkey
    group by all order by revenue desc limit 20`,
  11: `select ps_partkey, sum(ps_supplycost * ps_availqty) as value from partsupp, supplier, nation
    where ps_suppkey = s_suppkey and s_nationkey = n_nationkey and n_name = 'GERMANY' group by 1
    having sum(ps_supplycost * ps_availqty) > (select sum(ps_supplycost * ps_availqty) * 0.0001
      from partsupp, supplier, nation
      where ps_suppkey = s_suppkey and s_nationkey = n_nationkey and n_name = 'GERMANY')
    order by 2 desc, 1`,
  12: `select l_shipmode,
      sum(case when o_orderpriority = '1-URGENT' or o_orderpriority = '2-HIGH' then 1 else 0 end) high_line_count,
      sum(case when o_orderpriority <> '1-URGENT' and o_orderpriority <> '2-HIGH' then 1 else 0 end) low_line_count
    from orders, lineitem
    where o_orderkey = l_orderkey and l_shipmode in ('MAIL', 'SHIP') and l_commitdate < l_receiptdate
      and l_shipdate < l_commitdate and year(l_receiptdate) = 1994
    group by 1 order by 1`,
  13: `select c_count, count(*) custdist
    from (select c_custkey, count(o_orderkey) c_count
      from customer left join orders on c_custkey = o_custkey and o_comment not like '%special%requests%'
      group by 1)
    group by 1 order by 2 desc, 1 desc`,
  14:
    `select 100.00 * sum(case when p_type like 'PROMO%' then ${REVENUE} else 0 end) / sum(${REVENUE}) promo_revenue
    from lineitem, part
    where l_partkey = p_partkey and l_shipdate >= date '1995-09-01' and l_shipdate < date '1995-10-01'`,
  15: `with revenues as (select l_suppkey, sum(${REVENUE}) total_revenue from lineitem
      where l_shipdate >= date '1996-01-01' and l_shipdate < date '1996-04-01' group by 1)
    select s_suppkey, s_name, s_address, s_phone, total_revenue from supplier, revenues
    where s_suppkey = l_suppkey and total_revenue = (select max(total_revenue) from revenues) order by 1`,
  16: `select p_brand, p_type, p_size, count(distinct ps_suppkey) supplier_cnt from partsupp, part
    where p_partkey = ps_partkey and p_brand <> 'Brand#45' and p_type not like 'MEDIUM POLISHED%'
      and p_size in (49, 14, 23, 45, 19, 3, 36, 9)
      and ps_suppkey not in (select s_suppkey from supplier where s_comment like '%Customer%Complaints%')
    group by 1, 2, 3 order by 4 desc, 1, 2, 3`,
  17: `select sum(l_extendedprice) / 7.0 avg_yearly from lineitem, part
    where p_partkey = l_partkey and p_brand = 'Brand#23' and p_container = 'MED BOX'
      and l_quantity < (select 0.2 * avg(l_quantity) from lineitem where l_partkey = p_partkey)`,
  18: `select c_name, c_custkey, o_orderkey, o_orderdate, o_totalprice, sum(l_quantity) quantity
    from customer, orders, lineitem
    where o_orderkey in (select l_orderkey from lineitem group by 1 having sum(l_quantity) > 300)
      and c_custkey = o_custkey and o_orderkey = l_orderkey
    group by all order by o_totalprice desc, o_orderdate limit 100`,
  19: `select sum(${REVENUE}) revenue from lineitem, part
    where p_partkey = l_partkey and l_shipmode in ('AIR', 'AIR REG') and l_shipinstruct = 'DELIVER IN PERSON' and (
      p_brand = 'Brand#12' and p_container in ('SM CASE', 'SM BOX', 'SM PACK', 'SM PKG')
        and l_quantity between 1 and 11 and p_size between 1 and 5
      or p_brand = 'Brand#23' and p_container in ('MED BAG', 'MED BOX', 'MED PKG', 'MED PACK')
        and l_quantity between 10 and 20 and p_size between 1 and 10
      or p_brand = 'Brand#34' and p_container in ('LG CASE', 'LG BOX', 'LG PACK', 'LG PKG')
        and l_quantity between 20 and 30 and p_size between 1 and 15)`,
  20: `select s_name, s_address from supplier, nation
    where s_nationkey = n_nationkey and n_name = 'CANADA' and s_suppkey in (select ps_suppkey from partsupp
      where ps_partkey in (select p_partkey from part where p_name like 'forest%')
        and ps_availqty > (select 0.5 * sum(l_quantity) from lineitem
          where l_partkey = ps_partkey and l_suppkey = ps_suppkey and year(l_shipdate) = 1994))
    order by 1`,
  21: `select s_name, count(*) numwait from supplier, lineitem l1, orders, nation
    where s_suppkey = l1.l_suppkey and o_orderkey = l1.l_orderkey and o_orderstatus = 'F'
      and l1.l_receiptdate > l1.l_commitdate and s_nationkey = n_nationkey and n_name = 'SAUDI ARABIA'
      and exists (from lineitem l2 where l2.l_orderkey = l1.l_orderkey and l2.l_suppkey <> l1.l_suppkey)
      and not exists (from lineitem l3 where l3.l_orderkey = l1.l_orderkey and l3.l_suppkey <> l1.l_suppkey
        and l3.l_receiptdate > l3.l_commitdate)
    group by 1 order by 2 desc, 1 limit 100`,
  22: `select c_phone[1:2] cntrycode, count(*) numcust, sum(c_acctbal) totacctbal from customer
    where c_phone[1:2] in ${CODES} and not exists (from orders where o_custkey = c_custkey)
      and c_acctbal > (select avg(c_acctbal) from customer where c_acctbal > 0 and c_phone[1:2] in ${CODES})
    group by 1 order by 1`,
};
