"""The installed wheel, with confluent-kafka."""

import subprocess
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

import ottla

SHOP = Path(__file__).with_name("shop.toml")
WAIT_SECONDS = 60


def subscribe(cluster: ottla.Cluster, topic: str, protocol: str = "classic") -> Consumer:
    consumer = Consumer(
        {
            "bootstrap.servers": cluster.bootstrap_servers,
            "group.id": f"readers-of-{topic}",
            "group.protocol": protocol,
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
        }
    )
    consumer.subscribe([topic])
    return consumer


def receive(consumer: Consumer) -> Any:
    record = consumer.poll(WAIT_SECONDS)
    assert record is not None and record.error() is None
    return record


@pytest.mark.ottla(apply=SHOP)
@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_group_bills_an_avro_order_in_a_transaction(ottla_cluster: ottla.Cluster, protocol: str) -> None:
    registry = SchemaRegistryClient({"url": ottla_cluster.schema_registry_url})
    context = SerializationContext("orders", MessageField.VALUE)
    serialize = AvroSerializer(registry, conf={"auto.register.schemas": False, "use.latest.version": True})
    producer = Producer({"bootstrap.servers": ottla_cluster.bootstrap_servers, "transactional.id": "billing"})
    producer.init_transactions()
    for total, end in [(1, producer.abort_transaction), (20, producer.commit_transaction)]:
        producer.begin_transaction()
        producer.produce("orders", key="ann", value=serialize({"total": total}, context))
        producer.flush()
        end()

    orders = subscribe(ottla_cluster, "orders", protocol)
    order = AvroDeserializer(registry)(receive(orders).value(), context)
    assert order == {"total": 20}
    producer.begin_transaction()
    producer.produce("invoices", value=f"{order['total']} EUR")
    producer.send_offsets_to_transaction(orders.position(orders.assignment()), orders.consumer_group_metadata())
    producer.commit_transaction()
    assert max(it.offset for it in orders.committed(orders.assignment())) >= 3
    orders.close()
    invoices = subscribe(ottla_cluster, "invoices", protocol)
    assert receive(invoices).value() == b"20 EUR"
    invoices.close()


@pytest.mark.ottla(brokers=3, topics="orders:1:3")
def test_no_record_is_lost_while_each_broker_is_killed(ottla_cluster: ottla.Cluster) -> None:
    producer = Producer({"bootstrap.servers": ottla_cluster.bootstrap_servers, "enable.idempotence": True})
    assert len(producer.list_topics().brokers) == 3
    for broker in ottla_cluster.brokers:
        ottla_cluster.kill(broker.id)
        assert ottla_cluster.brokers[broker.id - 1].pid is None
        producer.produce("orders", value=str(broker.id))
        assert producer.flush(WAIT_SECONDS) == 0
        ottla_cluster.restart(broker.id)
    consumer = subscribe(ottla_cluster, "orders")
    assert [receive(consumer).value() for _ in range(3)] == [b"1", b"2", b"3"]
    consumer.close()


def test_the_command_is_on_the_path_and_sees_what_was_applied(ottla_cluster: ottla.Cluster) -> None:
    ottla_cluster.apply(SHOP)
    listed = subprocess.check_output(["ottla", "topic", "list", "-b", ottla_cluster.bootstrap_servers], text=True)
    assert listed.split() == ["invoices", "orders"]
