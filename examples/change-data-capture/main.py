"""Debezium keeps a topic equal to the shop's table of products, although Kafka Connect crashes."""

import json
from collections import Counter
from pathlib import Path
from typing import Any

from common.debezium import Connect, Postgres, Record
from common.lab import Lab, check, run, say

HERE = Path(__file__).parent
TOPIC = "shop.public.products"
OPERATIONS = {"r": "snapshot", "c": "insert", "u": "update", "d": "delete"}


def main(lab: Lab) -> None:
    database = Postgres(lab)
    database.sql((HERE / "schema.sql").read_text())
    say("The table has 100 products.")
    lab.start_cluster()
    lab.ottla("topic", "create", TOPIC, "--partitions", "3", "--config", "cleanup.policy=compact")

    connector = json.loads((HERE / "connector.json").read_text())
    if not lab.has_safeguard:
        connector["config"]["snapshot.mode"] = "no_data"
    connect = Connect(lab)
    connect.capture(database, connector)

    change_products(database, range(1, 11))
    connect.read(TOPIC, until_record=lambda it: product_id(it) == 110)
    lab.halfway(TOPIC)
    change_products(database, range(11, 21))
    connect.read(TOPIC, until_record=lambda it: product_id(it) == 120)
    change_products(database, range(21, 31))
    connect.crash()
    change_products(database, range(31, 41))
    connect.start()
    records = connect.read(TOPIC, until_record=lambda it: product_id(it) == 140)

    changes = [json.loads(it["value"]) for it in records if it["value"] is not None]
    counts = Counter(OPERATIONS[it["op"]] for it in changes)
    say(f"The topic has these events: {dict(counts)}")
    table = {row["id"]: row for row in json.loads(database.sql("SELECT json_agg(products) FROM products"))}
    copy = rebuild(records)
    wrong = [it for it in table.keys() | copy.keys() if table.get(it) != copy.get(it)]
    check(not wrong, f"the topic equals the table, which has {len(table)} rows", f"{len(wrong)} rows differ")
    expected = {"snapshot": 100, "update": 40, "delete": 40, "insert": 40}
    check(counts == expected, "each change is in the topic exactly once", counts)


def change_products(database: Postgres, ids: range) -> None:
    """Changes the table as any application would, without knowing of Kafka."""
    for it in ids:
        database.sql(f"""
            UPDATE products SET price_cents = price_cents + 50 WHERE id = {it};
            DELETE FROM products WHERE id = {50 + it};
            INSERT INTO products VALUES ({100 + it}, 'new product {it}', 999);
        """)
    say(f"The shop has changed {len(ids)} prices, deleted {len(ids)} products and added {len(ids)}.")


def rebuild(records: list[Record]) -> dict[int, Any]:
    """Keeps the latest state of each row, as a cache or a search index would."""
    rows: dict[int, Any] = {}
    for record in records:
        if record["value"] is None:
            # This tombstone follows a delete event, so that compaction can remove the key.
            rows.pop(product_id(record), None)
        elif row := json.loads(record["value"])["after"]:
            rows[product_id(record)] = row
    return rows


def product_id(record: Record) -> int:
    return int(json.loads(record["key"])["id"])


if __name__ == "__main__":
    run(main, safeguard="the initial snapshot")
