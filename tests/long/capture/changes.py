"""The view of a table of changes has the current state."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

from confluent_kafka import Producer

import spark
from common import jvm, records
from common.debezium import POM, Connect, Postgres
from common.lab import Lab, check, say, until
from site_of_lake import Site

TABLE = """
CREATE TABLE orders (
    id integer PRIMARY KEY, email text, phone text, placed date, pickup time, created timestamp, paid timestamptz,
    price numeric(12, 2), rate numeric, zip integer
);
INSERT INTO orders SELECT id, 'mail' || id, 'téléphone ' || id, date '1969-12-01' + id * 97, time '00:00:01.5' * id,
    timestamp '2026-03-29 01:00:00.000001' + id * interval '7 minutes', CASE WHEN id % 7 > 0 THEN now() - id * interval '1 day' END,
    id * -1234567.89 + 50000000, round(id / 7.0, id % 12), 10000 + id FROM generate_series(1, 200) AS id;
-- Spark cannot read a table that has a column of the type time.
CREATE TABLE codes (id integer PRIMARY KEY, zip integer);
INSERT INTO codes VALUES (1, 10), (2, 20);
"""
BEFORE_GROWTH = """
UPDATE orders SET price = price + 0.01, paid = 'infinity' WHERE id % 3 = 0;
DELETE FROM orders WHERE id % 10 = 1;
ALTER TABLE orders DROP COLUMN email;
UPDATE orders SET phone = NULL, created = 'infinity' WHERE id % 4 = 0;
"""
AFTER_GROWTH = """
ALTER TABLE codes ALTER COLUMN zip TYPE text, ALTER COLUMN id TYPE bigint;
INSERT INTO codes VALUES (3, 'x');
DELETE FROM codes WHERE id = 2;
ALTER TABLE orders ADD COLUMN discount numeric(5, 3);
UPDATE orders SET discount = id / 1000.0, rate = 12345678901234567890.5 WHERE id % 5 = 0;
DELETE FROM orders WHERE id % 10 = 3;
UPDATE orders SET id = id + 1000 WHERE id % 50 = 2;
ALTER TABLE orders ALTER COLUMN zip TYPE text, ALTER COLUMN id TYPE bigint;
ALTER TABLE orders RENAME COLUMN pickup TO ready;
UPDATE orders SET price = 0 WHERE id % 9 = 0;
DELETE FROM orders WHERE id = 4;
INSERT INTO orders (id, zip) VALUES (11, '0815'), (5000, 'last');
"""


def converter(lab: Lab) -> list[Path]:
    """Compiles the converter, and returns what Connect needs for it."""
    classes, jars = lab.directory / "converter", [Path(it) for it in spark.libraries("AvroConverter").split(os.pathsep)]
    path = os.pathsep.join(map(str, [*jvm.classpath(POM), *jars]))
    subprocess.run(["javac", "-proc:none", "-cp", path, "-d", str(classes), str(spark.HERE / "AvroConverter.java")], check=True)
    (classes / "META-INF/services").mkdir(parents=True)
    (classes / "META-INF/services/org.apache.kafka.connect.storage.Converter").write_text("AvroConverter\n")
    return [classes, *jars]


def debezium(lab: Lab) -> None:
    """Compares a PostgreSQL table with the view of its changes, which Debezium has written as Avro."""
    database, site = Postgres(lab), Site(lab)
    database.sql(TABLE)
    registry = lab.registry.split(",")[0]
    for name in ("orders", "codes"):
        site.ottla(f"topic create shop.public.{name} -p 2 -c ottla.partitions.quiet.ms=1000")
        site.ottla(f"capture create {name} --topic shop.public.{name} --every 1s")
    # The type of a column will change.
    site.ottla(f"schema compatibility --set none --registry {registry}")
    connector = json.loads((POM.parent / "connector.json").read_text())
    connector["config"]["table.include.list"] = "public.orders,public.codes"
    for part in ("key", "value"):
        connector["config"] |= {f"{part}.converter": "AvroConverter", f"{part}.converter.registry": registry}
    Connect(lab, converter(lab)).capture(database, connector)

    def view(columns: str = "*", condition: str = "true") -> list[tuple[Any, ...]]:
        site.ottla("capture flush orders")
        site.database.sql(site.ottla("capture view orders"))
        return site.database.sql(f"select {columns} from orders_current where {condition}").fetchall()

    until("the snapshot is captured", lambda: view("count(*)") == [(200,)])
    database.sql(BEFORE_GROWTH)
    until("the changes are captured", lambda: len(view("id", "id = 200 and phone is null")) == 1)
    site.ottla("topic grow shop.public.orders --wait")
    database.sql(AFTER_GROWTH)
    until("the last change is captured", lambda: len(view("id", "id = 5000")) == 1)
    until("the transaction of Connect has ended", lambda: not site.ottla("transaction list --open --json"))
    view()
    site.database.sql(site.ottla("capture view orders --renamed pickup=ready"))

    types = {it[0]: it[1] for it in site.database.sql("describe orders_current").fetchall() if it[0] != "_error"}
    say(f"The view has these columns: {types}")
    expected = {"id": "BIGINT", "phone": "VARCHAR", "placed": "DATE", "ready": "TIME", "created": "TIMESTAMP"}
    expected |= {"paid": "TIMESTAMP WITH TIME ZONE", "price": "DECIMAL(12,2)", "rate": "DECIMAL(38,18)", "zip": "VARCHAR", "discount": "DECIMAL(5,3)"}
    check(types == expected, "they have the types of the database", types)
    dump = lab.directory / "orders.csv"
    dump.write_text(database.sql(f"COPY (SELECT {', '.join(types)} FROM orders) TO STDOUT CSV"))
    original, shown = f"select * from read_csv('{dump}', header = false, columns = {types})", f"select {', '.join(types)} from orders_current"
    different = site.database.sql(f"({original} except all {shown}) union all ({shown} except all {original})").fetchall()
    count, changes = database.sql("SELECT count(*) FROM orders"), site.query("orders", "count(*), count(_error), max(_kafka_partition)")[0]
    check(not different and changes[1:] == (0, 3), f"the view of {changes[0]} changes equals the {count} rows of the table", (changes, different[:4]))

    site.ottla("capture flush codes")
    statement = site.ottla("capture view codes --engine spark --table c.ottla.codes").strip().removesuffix(";")
    found = spark.spark(lab, site.catalog_uri, statement, "select count(*), min(zip), max(zip) from codes_current")
    check(found == ["[2,10,x]"], "the view for Spark has the rows of another table", found)


def growth(lab: Lab) -> None:
    """Checks the view while its topic doubles, is created again, and gets another partition."""
    site = Site(lab)
    site.ottla("topic create in -p 2 -c ottla.partitions.quiet.ms=1000")
    site.ottla("capture create c --topic in --value text")

    def write(value: str, times: int, timestamp: int, **settings: str) -> None:
        producer = Producer(records.producer_settings(lab.bootstrap) | settings)
        for key in list(range(40)) * times:
            producer.produce("in", None if key == 7 else value, str(key), timestamp=timestamp)
        producer.flush()
        site.ottla("capture flush c")

    def expect(value: str, claim: str) -> None:
        found = site.database.sql("select value, count(*) from c_current group by all").fetchall()
        check(found == [(value, 39)], claim, found)

    # The timestamps go backward, so they cannot order the rows.
    write("first", 5, 1_798_588_800_009)
    site.database.sql(site.ottla("capture view c"))
    site.ottla("topic grow in --wait")
    write("doubled", 1, 1_798_588_800_008)
    expect("doubled", "the same view is right after a doubling")
    site.ottla("topic delete in --yes")
    site.ottla("topic create in -p 3")
    write("new", 3, 1_798_588_800_007)
    expect("new", "and after the topic was created again")
    site.ottla("topic alter in --yes --partitions 5")
    write("moved", 1, 1_798_588_800_010)
    site.database.sql(until("the view knows of the new partitions", lambda: "% 5" in (it := site.ottla("capture view c")) and it))
    expect("moved", "a new view is right after keys have moved to lower partitions")
    write("other", 1, 1_798_588_800_011, partitioner="fnv1a")
    expect("other", "and after a producer with another partitioner has written them")
