"""The shop stores each order and its event in one database transaction, and Debezium publishes the event."""

import json
from collections import Counter
from functools import partial
from pathlib import Path

from confluent_kafka import Producer

from common.debezium import Connect, Postgres, SqlError
from common.lab import Lab, check, run, say
from common.records import producer_settings

HERE = Path(__file__).parent
TOPIC = "shop.orders"
ORDERS = 60
PRODUCTS = ["tea", "coffee", "teapot"]


def place_with_outbox(database: Postgres, order: int, product: str) -> None:
    """The event is a row of the same transaction, so a rollback removes it too."""
    event = json.dumps({"order": order, "product": product})
    database.sql(f"""
        BEGIN;
        INSERT INTO orders VALUES ({order}, '{product}');
        INSERT INTO outbox (aggregatetype, aggregateid, type, payload)
            VALUES ('orders', '{order}', 'OrderPlaced', '{event}');
        UPDATE stock SET quantity = quantity - 1 WHERE product = '{product}';
        COMMIT;
    """)


def place_with_dual_write(producer: Producer, database: Postgres, order: int, product: str) -> None:
    """The mistake that the outbox prevents: a rollback cannot take back an event that is already published."""
    producer.produce(TOPIC, key=str(order), value=json.dumps({"order": order, "product": product}))
    producer.flush()
    database.sql(f"""
        BEGIN;
        INSERT INTO orders VALUES ({order}, '{product}');
        UPDATE stock SET quantity = quantity - 1 WHERE product = '{product}';
        COMMIT;
    """)


def main(lab: Lab) -> None:
    database = Postgres(lab)
    database.sql((HERE / "schema.sql").read_text())
    lab.start_cluster()
    lab.ottla("topic", "create", TOPIC, "--partitions", "3")
    connect = Connect(lab)
    connect.capture(database, json.loads((HERE / "connector.json").read_text()))

    place = partial(place_with_outbox, database)
    if not lab.has_safeguard:
        producer = Producer(producer_settings(lab.bootstrap))
        place = partial(place_with_dual_write, producer, database)

    say(f"The shop takes {ORDERS} orders. It has only 5 teapots.")
    rolled_back = []
    for order in range(1, ORDERS + 1):
        try:
            place(order, PRODUCTS[order % len(PRODUCTS)])
        except SqlError as error:
            if "in_stock" not in str(error):
                raise
            rolled_back.append(order)
        if order == ORDERS // 2:
            lab.halfway(TOPIC)
    committed = [int(it) for it in database.sql("SELECT id FROM orders ORDER BY id").split()]
    say(f"{len(committed)} orders are committed. These are rolled back: {rolled_back}")

    records = connect.read(TOPIC, until_record=lambda it: it["key"] == str(committed[-1]))
    say(f"The topic has {len(records)} events, such as {records[0]['value']}")
    events = Counter(json.loads(it["value"])["order"] for it in records)
    wrong = {order: events[order] for order in committed if events[order] != 1}
    check(not wrong, "each committed order has exactly one event", f"events by order: {wrong}")
    phantoms = sorted(events.keys() - committed)
    check(not phantoms, "no order that was rolled back has an event", f"{len(phantoms)} have one")


if __name__ == "__main__":
    run(main, safeguard="the outbox table")
