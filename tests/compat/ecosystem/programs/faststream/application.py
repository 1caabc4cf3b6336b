"""Usage: application.py BROKERS aiokafka|confluent-kafka. Prices and bills orders, until SIGTERM."""

import asyncio
import sys

from faststream import FastStream, confluent, kafka

servers, client = sys.argv[1].split(","), sys.argv[2]
broker = kafka.KafkaBroker(servers) if client == "aiokafka" else confluent.KafkaBroker(servers)


@broker.subscriber(f"{client}.orders", group_id=f"{client}.pricing", auto_offset_reset="earliest")
@broker.publisher(f"{client}.priced")
async def price(order: dict[str, int]) -> dict[str, int]:
    return {"id": order["id"], "total": order["items"] * 5}


@broker.subscriber(f"{client}.priced", group_id=f"{client}.billing", auto_offset_reset="earliest", batch=True)
async def bill(orders: list[dict[str, int]]) -> None:
    for order in orders:
        await broker.publish(f"{order['id']} costs {order['total']}", f"{client}.invoices")


asyncio.run(FastStream(broker).run())
