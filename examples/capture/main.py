"""A capture turns a topic of orders into a table, and DuckDB adds up the revenue of each region."""

import json

from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

from common import duck, records
from common.lab import Lab, check, run, say

REGIONS = ["asia", "eu", "us"]
FIRST = [{"name": "region", "type": "string"}, {"name": "cents", "type": "int"}]
SECOND = [*FIRST, {"name": "coupon", "type": ["null", "string"], "default": None}]


def place(lab: Lab, fields: list[object], numbers: range) -> None:
    say(f"The shop places the orders {numbers[0]} to {numbers[-1]}, with {len(fields)} fields.")
    schema = json.dumps({"type": "record", "name": "Order", "fields": fields})
    serialize = AvroSerializer(SchemaRegistryClient({"url": lab.registry}), schema)
    producer = Producer(records.producer_settings(lab.bootstrap))
    for it in numbers:
        order = {"region": REGIONS[it % 3], "cents": it, "coupon": "WINTER" if it % 10 == 0 else None}
        producer.produce("orders", serialize(order, SerializationContext("orders", MessageField.VALUE)), f"order-{it}")
    producer.flush()


def example(lab: Lab) -> None:
    (lab.directory / "tables").mkdir()
    lab.start_cluster([f"ottla.capture.url=file://{lab.directory}/tables"])
    lab.ottla("topic", "create", "orders", "--partitions", "3")
    place(lab, FIRST, range(600))
    lab.ottla("capture", "create", "orders", "--topic", "orders")
    lab.ottla("capture", "flush", "orders")
    place(lab, SECOND, range(600, 900))
    lab.halfway("orders")
    if lab.has_safeguard:
        lab.ottla("capture", "flush", "orders")

    table = f"iceberg_scan('{lab.directory}/tables/orders')"
    database = duck.connect(lab.directory)
    revenue = database.sql(f"select region, sum(cents) as cents from {table} group by region order by region")
    say(str(revenue))
    expected = [(region, sum(range(index, 900, 3))) for index, region in enumerate(REGIONS)]
    check(revenue.fetchall() == expected, "the revenue counts each order once", revenue.fetchall())
    coupons = database.sql(f"select count(coupon) from {table}").fetchall()
    check(coupons == [(30,)], "the new field has become a column", coupons)


if __name__ == "__main__":
    run(example, safeguard="a flush before the query")
