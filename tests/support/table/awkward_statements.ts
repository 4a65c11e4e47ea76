/**
 * Statements that a planner gets wrong if it splits, filters or moves the wrong relation, by feature. They
 * read the tables of `awkward_tables.ts`, and each has one right set of rows.
 */

/** A line with deeper indentation continues a statement. */
const lines = (text: string) => text.trim().split(/\n {2}(?! )/).map((line) => line.replace(/\n +/g, " "));

/** The statements of each feature. */
export const AWKWARD_STATEMENTS: Readonly<Record<string, readonly string[]>> = {
  "inner and cross joins": lines(`
  select a.id, b.id from a join b on a.k = b.n
  select a.id, b.id, c.id from a, b, c where a.n = b.f and b.f = c.n
  select a.id, b.id from a, b where a.n = b.f and a.n = 9007199254740993
  select a.id, b.id from a join b on a.f = b.f
  select a.id, b.id from a join b on a.d = b.k and a.t = b.m
  select a.id, b.id from a join b on a.l = b.l
  select a.id, b.id from a join b on a.k is not distinct from b.k and a.g = 1
  select a.id, b.id from a join b on a.k = b.k or a.s = b.s
  select a.id, c.id from a join c on a.id between c.id and c.id + 1
  select a.id, b.id from a join b on a.k::varchar = b.s
  select a.id, b.id from a join b on (a.k, a.g) = (b.k, b.g)
  select a.id, b.id, c.id from a, b, c where a.k = b.k and a.id = c.id and b.g = c.g
  select count(*), sum(a.id * c.id) from a cross join c
  select * from a join b using (k, g) where a.id < 10
  select * from (select id, k from a) natural join (select k, s from c)
  select count(*) from a, nothing
  select a.id, one.id from a, one`),
  "left, right, semi and anti joins": lines(`
  select a.id, b.id from a left join b on a.k = b.k and a.g = 1 and b.g = 2
  select c.id, a.id from c left join a on a.k = c.k where a.id is null
  select c.id, a.id from a right join c on a.k = c.k and c.id < 9 where coalesce(a.g, 1) = 1
  select k, count(*), count(a.id) from a right join c using (k) group by k
  select a.id, count(*) from c left join a on a.id = c.id * 3 group by a.id
  select c.id, a.id, b.id from c left join a on c.id = a.id + 9 left join b on b.id = coalesce(a.id, 1)
  select c.id, a.id from c left join (a join b on a.id = b.id and b.g = 1) on c.k = a.k
  select c.id, mark from c left join (select id, 1 as mark, coalesce(g, 7) as h from a where k = 1) using (id)
    where h is distinct from 7
  select c.id, a.id from c left join a on false
  select a.id, nothing.id from a left join nothing using (k)
  select one.id, a.id from one left join a on a.id > 42
  select c.id from c semi join a on a.k = c.k and a.id > c.id
  select c.id from c anti join a on a.k = c.k and c.g = 1
  select a.id from a anti join nothing using (k)`),
  "full and positional joins": lines(`
  select a.id, b.id from a full join b on a.k = b.n
  select a.id, b.id from a full join b on a.id = b.id and a.g = 1 and b.g = 2
  select k, count(*) from a full join b using (k) group by k
  select a.k, count(*) from a full join b on a.k = b.id group by a.k
  select id, a.s, b.s, c.s from (from a where g = 1) a full join (from b where g = 2) b using (id)
    full join c using (id) where id > 5
  select a.id, c.id from a full join c on a.id + 40 < c.id * 3
  select a.id, nothing.id from nothing full join a using (k)
  select x.id, y.id from (from a order by id desc) x positional join (from c order by id) y`),
  "ASOF joins": lines(`
  select a.id, b.id from a asof join b on a.g = b.g and a.id >= b.id
  select a.id, b.id from a asof left join b on a.id > b.id where b.g = 1
  select id, a.s, b.s from a asof join (from b where id % 4 = 0) b using (g, id)
  select c.id, a.id from c asof left join a on c.k = a.k and c.id <= a.id`),
  "IN, NOT IN, ANY and ALL": lines(`
  select id from a where k in (select n from b where g = 1)
  select id from a where id not in (select k from b)
  select id from a where id not in (select k from b where k is not null)
  select id from a where k not in (select k from nothing)
  select id from a where not (k in (select id from c where id > 2))
  select id from a where k in (select id from c where id > 2) or g = 0
  select id from a where (id in (select k from b)) is null
  select id, id in (select k from b), k in (select id from c) from a
  select id from a where (k, g) in (select k, g from c)
  select id from a where f in (select n from b)
  select id from a where k in (select k from b group by k having count(*) > 2)
  select id from c where id in (select id from a order by s, id limit 9)
  select id from a where id > all (select id from b where b.k = a.k)
  select id from a where k < any (select g from c)`),
  "correlated subqueries": lines(`
  select id, (select count(*) from b where b.k = a.k) from a
  select id from c where (select count(*) from a where a.k = c.id) = 0
  select id from c where exists (select count(*) from a where a.k = c.id)
  select id from a where not exists (from b where b.k = a.k and b.id > a.id)
  select id from a where exists (from b where b.k = a.k or b.id = a.id)
  select id from a where not exists (from b where a.g = 1 and b.k = a.k)
  select id from a x where id > (select avg(id) from a where k = x.k)
  select id, (select id from b where b.k = a.k order by s, id limit 1 offset 1) from a
  select id from a where exists (from b where b.k = a.k and not exists (from c where c.k = b.k and c.g = a.g))
  select id from c where exists (from (select k, rank() over (order by id) as r from a) x where x.k = c.k and r < 9)
  select id from c where exists (from a left join b on b.id = a.id and b.k = c.k where b.id is null and a.id = c.id)
  select id from c where exists (from a where a.k = c.k union all from b where b.id = c.n)
  select (select sum(a.id)) from a
  select g, (select max(a.id) + count(*) from c) from a group by g
  select g, (select count(*) from b where b.g = a.g) from a group by g
    having count(*) > (select count(*) from c where c.g = a.g)
  select id from a order by (select count(*) from b where b.k = a.k), id limit 7
  select count(*) from (select id, (select max(id) from b where b.g = a.n) as unused from a)
  select id, (select max(id) from b), (select id from nothing) from a
  select id, array(select id from c where c.k = a.k order by id) from a
  select a.id, x.top from a, lateral (select max(id) as top from b where b.k = a.k) x
  select c.id, x.id from c left join lateral (select id from a where a.k = c.k order by id limit 2) x on true`),
  "self-joins and CTEs": lines(`
  select x.id, y.id from a x join a y on x.k = y.id where x.g = 1 and y.g = 2
  select x.id from a x where exists (from a y where y.k = x.k and y.id <> x.id)
    and not exists (from a z where z.k = x.k and z.g > x.g)
  with w as (select k, count(*) as rows from a group by k) from w where rows = (select max(rows) from w)
  with w as (from a where id > 5) select x.id, y.id from w x join w y on x.id = y.k - 1 where x.g = 1
  with a as (select k, max(id) as id from a group by k), b(p, q) as (from a) select p, q, c.id from b join c on p = c.k
  with w as (from a) select count(*) from w, (with w as (from c) select id from w) x where w.id = x.id
  with w as (select distinct k, g from b) select k, (select count(*) from c full join w y using (g) where y.k = x.k) from w x
  with unused as (select s::integer from a) select count(*) from b
  with w as materialized (select id, s::integer as never from a) select count(*) from (select id from a) join b using (id)
  with w as (select id, s::integer as never from a) select count(*) from w x join w y using (id)
  select b.id, a.id from a b join c a on a.id = b.k`),
  "aggregates": lines(`
  select count(*), sum(n), min(s), max(l), avg(d), sum(d) / 7, bool_or(g = 1) from a
  select count(*), sum(k), list(k), count(distinct k) from a where id < 0
  select count(*), max(s) from nothing
  select g, count(*) from nothing group by g
  select 1 from a having count(*) > 40
  select 1 from a order by count(*)
  select f = 0, count(*) from a group by f
  select count(distinct k), count(distinct s), count(distinct (k, g)), sum(distinct d), count(*) from a
  select count(distinct f) filter (g = 1), avg(id) from a
  select g, count(distinct k), median(id), list(id order by s, id), string_agg(s, '|' order by id) from a group by g
  select g, geomean(id + 1), wavg(id, id + 1), id.sum(), s.upper().max() from a group by g
  select g, arg_max(s, id), max(id, 3), histogram(k), approx_count_distinct(s) from a group by g
  select g, corr(id, k % 7), var_samp(id), mode(id // 100), bit_xor(n) from a group by g
  select g, s, grouping(g, s), count(*) from a group by cube (g, s)
  select g, k, count(distinct s) from a group by grouping sets ((g), (k), (g), ())
  select g, count(*) from a where id < 0 group by rollup (g)
  select k, count(*) from a join b using (k) group by rollup (k)
  select year(t) as y, id % 2 + 1, sum(id) filter (g = 1) as total from a group by y, id % 2 having total > 0
  select id % 3 as id, count(*) from a group by id order by id, 2
  select id % 3 as k, count(*) from a group by 1 having k > 0
  select g, sum(id) as id from a group by g having id > 200 order by id
  select g from a group by g order by max(a.id) desc limit 2
  select rows, count(*) from (select k, g, count(*) as rows from a group by all) group by all
  select k, sum(rows) from (select k, g, count(*) as rows from a group by all) join b using (k) group by k
  select {k: k, s: s}, [g, 1], count(*) from a group by all
  select unnest(list(id order by id)[:2]), g from a group by g`),
  "keys with several spellings": lines(`
  select s as origin, s as target, count(*) from a group by grouping sets ((origin), (target))
  select g, g, grouping(g), count(distinct k) from a group by rollup (1, 2)
  select g as x, g as y, g + 1, grouping(x, y), sum(id) from a group by cube (x, y) having x is null
  select k, a.k, count(*) from a join b using (k) group by grouping sets ((k), (a.k))
  select g as x, g as y, k, grouping(x, y, k), count(*) from a group by rollup ((x, y), k)`),
  "keys with subqueries": lines(`
  select id > (select avg(id) from b), count(*) from a group by id > (select avg(id) from b)
  select a.k in (select k from c), count(*) from a group by k in (SELECT K AS v FROM C)
  select k in (select k from c), n in (select k from c) from a group by n in (select k from c), k in (select k from c)
  select count(*) from a group by exists (from b where b.k = a.k) having not exists (from b where b.k = a.k)
  select (select sum(columns('^lo')) from (select id as low, 1 as high from b)) as x,
    (select sum(columns('^lo')) from (select id as high, 1 as low from b)) as y, count(*) from a group by all
  select (select max(id) from b), count(*) from a group by rollup ((select max(id) from b))
  select g, g < (select max(g) from b), count(*) from a group by cube (g, g < (select max(g) from b))
  select grouping(g < (select max(g) from b)), count(*) from a group by rollup (g < (select max(g) from b))
  select id // (select count(*) from c) as part, sum(id % (select count(*) from c)) from a group by part
    order by -(id // (select count(*) from c))
  select id > (from (select max(id) from c)), count(*) from a group by all having id > (from (select max(id) from c))
  select id % (with w as (from c) select count(*) from w), median(id) from a group by 1
    qualify rank() over (order by id % (with w as (from c) select count(*) from w)) < 4
  select id > (select avg(id) from b), max(s collate nocase) > 'b' from a group by id > (select avg(id) from b)
  select id > (select avg(id) from b), max(columns('^(k|n)$')) from a group by id > (select avg(id) from b)
  select id < (select max(random()) - 1 from b), count(*) from a group by id < (select max(random()) - 1 from b)
  select id, (select max(rows) from (select a.id > (select avg(id) from b), count(*) as rows from a
    where a.k = c.k group by a.id > (select avg(id) from b))) from c`),
  "DISTINCT and windows": lines(`
  select distinct g, l from a
  select distinct g from a order by g desc nulls first limit 2
  select distinct count(*) from a group by k
  select distinct on (g) g, id from a order by g, s desc, id
  select distinct on (k % 2, g) id from a order by id desc
  select distinct unnest(l) from a
  select distinct k, count(*) over (partition by k, g) from a
  select id, sum(id) over (partition by k order by id), rank() over (partition by g, k order by s) from a
  select id, count(*) over (partition by k), count(*) over (partition by g), count(*) over () from a
  select id, lag(s) over w, ntile(4) over w from a window w as (order by id)
  select id, sum(id) over (partition by f order by id rows between 1 preceding and 2 following exclude current row) from a
  select id from a qualify row_number() over (partition by lower(s) order by id desc) = 1
  select id from a order by sum(id) over (partition by g), id limit 12
  select g, k, sum(sum(id)) over (partition by g), rank() over (order by count(*)) from a group by g, k
  select * from (select id, g, rank() over (partition by k order by id) as r from a) where g = 1 and id > 9
  select c.id, count(*) over (partition by a.k) from c left join a on a.k = c.id`),
  "ORDER BY and LIMIT": lines(`
  from a order by f desc nulls first, id
  select id from a order by l, s desc, m, id
  select s, id from a order by g
  select id, -id as k from a order by k limit 4
  select id, -id as k from a order by a.k, id limit 4
  select id, -id as k from a order by k + 0, id
  select s, id from a order by all desc limit 6 offset 3
  select id from a order by id offset 41
  select id from a order by g limit 9 offset 9
  select id from a order by id limit 20%
  select id from a order by id limit (select count(*) from c) offset 1 + 1
  select id from a order by id desc fetch first 3 rows only
  select id from a order by id limit null
  select id from a limit 0
  select id from a limit 7 offset 30
  select count(*) from (from a limit 25)
  select id from (from a order by id limit 10) where g = 1
  select unnest(l) as item, id from a order by item desc, id limit 5
  select k, count(*) from a group by k order by 2 desc`),
  "set operations": lines(`
  select k from a union select d from b
  select n from a union select f from b
  select t from a intersect select m from b
  select k, g from a intersect all select n, g from b
  select k from a except all select k from c
  select k from a except select s from b where s = '1'
  select k from a union all select s from c union all select null order by 1
  select k / 2 from (select k from a union all select d from c) where k > 0
  select typeof(k), count(*) from (select g as k from a union all select n from b) group by all
  (select id from a order by id desc limit 3) union all (select id from b order by id limit 2) order by id
  select k from a union select k from b except select k from c intersect select g from a
  select k, s from a union all by name select g, k from b
  select k, s from a union by name select s, k from b
  select k, count(*) from (select k from a union all select 1 union all select k from nothing) group by k
  select x.k, c.id from (select k from a union all select n from b) x join c using (k)`),
  "PIVOT, UNNEST and table functions": lines(`
  select v, count(a.id) from (values (1), (1), (9), (null)) x(v) left join a on k = v group by all
  select range, id from a right join range(-2, 3) on k = range and g = 1
  select * from a full join (select unnest([1, 9]) as k) using (k)
  select x, id from unnest([1, 9]) x(k) left join a using (k) anti join one on one.id = a.id
  pivot (select g, k, id from a) on g in (0, 1) using sum(id) group by k
  select * from (select g, s, id from a) pivot (count(*) for g in (1, 2)) order by id
  unpivot (select id, k, n from a) on k, n
  select item, count(*) from a, unnest(l) x(item) group by item
  select id, place from a, unnest(l) with ordinality x(item, place)
  select a.id, i from a, range(a.g) x(i)
  select i, count(a.id) from range(8) x(i) left join a on k = i group by i
  select v, id from (values (1), (null), (77)) x(v) left join a on k = v
  select 1 + 1, 'no table'`),
  "volatile functions, samples and recursion": lines(`
  with w as materialized (select id, random() as r from a) select count(*) from w x join w y using (id, r)
  with w as (select uuid() as u from a) select count(*), count(distinct u) from w where u in (from w)
  select count(*), count(distinct u) from (select uuid() as u from c) join a on a.id < 30
  select max(draws) from (select count(distinct r) as draws from (select id, random() as r from c) x
    join a on a.id % 18 = x.id group by x.id)
  select count(distinct r) from (select (select random()) as r from a)
  select sum(rows) from (select count(*) as rows from a group by floor(random() * 5))
  select count(*), count(distinct id) from (from a order by random() limit 11)
  select count(*), count(distinct id) from a using sample 10 rows
  select count(*) from a tablesample reservoir(5 rows), c
  with w as materialized (from a using sample 50% (bernoulli))
    select (select count(*) from w) = (select count(*) from w x join w y using (id))
  with recursive a as (select id from a where id = 0 union all select id + 1 from a where id < 3) from a
  with recursive a as (with w as (from a) select min(id) as id from w union select id + 1 from a where id < 3) from a
  with recursive r(i, v) using key (i) as (select 0, 0 union select i + 1, (select count(*) from recurring.r) from r where i < 3) from r
  with recursive r(i) as (select min(id) from a union select id from r join a on id = i + 2) select i, s from r join b on id = i
  with recursive r(id, depth) as (select id, 0 from c union all select b.id, depth + 1 from r join b on b.k = r.id where depth < 2)
    select depth, count(*) from r group by depth`),
  "the current time": lines(`
  select count(distinct x) from (select now() as x from a union all select current_timestamp from b
    union all select get_current_timestamp() from c union all select transaction_timestamp())
  select count(distinct x) from (select localtimestamp as x from a union all select current_localtimestamp() from b)
  select count(distinct x) from (select current_time as x from a union all select get_current_time() from b)
  select count(distinct x) from (select localtime as x from a union all select current_localtime() from b)
  select count(distinct x) from (select ago(interval 1 day) as x from a union all select ago(interval 1 day) from b)
  select count(*) from a where current_date = now()::date and today() = current_date and t < current_date
  select now(), current_date, current_time, localtime, localtimestamp from a limit 0
  select current_date + 1 from (select id as "current_date" from a)`),
  "collations": lines(`
  select count(*) from a group by s collate nocase
  select a.id, b.id from a join b on a.s collate nocase = b.s
  select count(distinct x) from (select s collate nocase as x from a)
  select id from (select id, s collate noaccent.nocase as x from a) order by x, id
  with w as (select s collate nocase as x, id from a order by id limit 40) select w.id, b.id from w join b on x = b.s`),
  "names": lines(`
  select id, id, a.id as "ID", id + 1 from a
  select * from a join b on a.id = b.id
  select a::varchar from a where id < 3
  select x from (select id, s, d from a) x join c using (id)
  select x.k from (select {k: id} as x, k from a)
  select x.k, c.id from (select {k: id} as x, k from a) join c on x.k = c.k
  select #1, #3 from a where #2 = 1
  select p, q from a x(p, q) join c on q = c.k
  select id as k, k as id from a where k = 1
  select id + 1 as next, next * 2 from a where next < 5
  select list_transform(l, lambda k: k + g), [id for id in l if id > 1] from a join (select id from b) using (id)
  select max(columns('^(k|n)$')), min(columns(['s', 't'])) from a
  select * exclude (l, f) replace (k + 1::bigint as k) rename (s as text) from a where id < 5
  select k, count(*) from (select *, id as k from a) join c using (k) group by 1
  select "it's ""x""", count(*) from (select g as "it's ""x""" from A) group by 1
  select (json_object('it''s', id))."it's" as j, ({'it''s': k})."it's" as v from a
  select * from (values (1, 2)) x(v, v) left join a on k = 1
  select * from (select id, k from a) x(k)
  select A.ID, "B".K from A join "B" on A.Id = b.iD
  select null, null as nothing, [], id from a where id < 2
  select -1.0, 1e400::varchar, 9007199254740993, 0.1234567890123456789012345, 1e-7, '\\x00'::blob, id from c
  select (with v(x) as (values (4)) select x from v), k in (values (1), (2)), ({'it''s': k})."it's" from a
  select /* $1 ? */ '$1 ?', id from c; -- the end`),
};
