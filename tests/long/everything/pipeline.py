"""The topics and jobs that every order passes, all of which belong to one tenant.

A transaction writes the order to a tiered topic that validates its schema. A function moves it to a waiting topic, which
delivers it to another tiered topic. A capture copies that topic to a table, and the workers of a share group write each
order to a compacted topic. A link copies all topics to a standby cluster.
"""

import io
import json

import fastavro

from cluster import PASSWORD, Cluster

APPLICATION = "acme.application"
ORDERS, LATER, DUE, STATE, PROBE = "acme.orders", "acme.later", "acme.due", "acme.state", "acme.probe"
FUNCTION, CAPTURE, WORKERS, LINK = "acme.route", "acme.table", "acme.workers", "standby"
FAILED, REJECTED = "dlq.acme.route", "dlq.acme.workers"
DELAY_MS = 1500
SCHEMA = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, {"name": "note", "type": "string"}]}
PARSED_SCHEMA = fastavro.parse_schema(SCHEMA)
# The first schema of a registry has the ID 1.
SCHEMA_PREFIX = b"\0\0\0\0\1"
PROGRAM = f'select(.value.id % 10 != 9) | if .value.id % 97 == 0 then error("unlucky") else .timestamp += {DELAY_MS} end'
TIERED = "remote.storage.enable=true segment.bytes=1048576 segment.ms=10000 local.retention.ms=5000 retention.ms=-1"


def destination(order: int) -> str | None:
    """Returns the topic in which an order has to end, according to the function's program."""
    return None if order % 10 == 9 else FAILED if order % 97 == 0 else DUE


def is_rejected_by_workers(order: int) -> bool:
    return order % 89 == 0


def encode(order: int) -> bytes:
    data = io.BytesIO()
    fastavro.schemaless_writer(data, PARSED_SCHEMA, {"id": order, "note": f"order {order} " * 25})
    return SCHEMA_PREFIX + data.getvalue()


def decode(value: bytes) -> int:
    return int(fastavro.schemaless_reader(io.BytesIO(value[len(SCHEMA_PREFIX) :]), PARSED_SCHEMA)["id"])


def create_topic(cluster: Cluster, name: str, configs: str = "") -> None:
    cluster.ottla(f"topic create {name} -p 3 -r 3", *(f"--config={it}" for it in configs.split()))


def create_source(cluster: Cluster) -> None:
    """Uses only what release f878ecf9 has."""
    cluster.ottla(f"user create {APPLICATION} --password-file -", text=PASSWORD)
    cluster.ottla(f"acl create --allow User:{APPLICATION} --producer --consumer --topic acme.* --group acme.* --transactional-id acme.*")
    for topic in [ORDERS, DUE]:
        cluster.ottla(f"schema register {topic}-value - --type avro", text=json.dumps(SCHEMA))
        create_topic(cluster, topic, f"{TIERED} ottla.value.schema.validation=full")
    create_topic(cluster, STATE, "cleanup.policy=compact segment.ms=5000 min.cleanable.dirty.ratio=0.1")
    create_topic(cluster, PROBE, "retention.ms=60000 segment.ms=30000")
    create_topic(cluster, REJECTED, "errors.deadletterqueue.group.enable=true")
    configs = f"share.auto.offset.reset=earliest errors.deadletterqueue.topic.name={REJECTED} errors.deadletterqueue.copy.record.enable=true"
    cluster.ottla(f"config alter group {WORKERS}", *(f"--set={it}" for it in configs.split()))


def create_jobs(cluster: Cluster, standby: Cluster) -> None:
    """The tenant takes over the existing names, and its admin creates the jobs."""
    cluster.ottla("user create ann --password-file -", text=PASSWORD)
    cluster.ottla("tenant create acme --admin User:ann --storage 100G --partitions 100 --produce-rate 20M --consume-rate 50M --yes")
    cluster.ottla(f"topic create {LATER} -p 3 -r 3 --config ottla.forward.to={DUE} --config segment.ms=10000 --config retention.ms=300000", user="ann")
    cluster.ottla(f"function create {FUNCTION} --topic {ORDERS} --to {LATER} --from earliest --dead-letters {FAILED} --jq", PROGRAM, user="ann")
    cluster.ottla(f"capture create {CAPTURE} --topic {DUE} --every 5s --writers 2", user="ann")
    source = f"--source {cluster.bootstrap} --source-config {cluster.client_config()} --source-registry {cluster.registry}"
    standby.ottla(f"link create {LINK} {source} --topic * --group * --acls")
