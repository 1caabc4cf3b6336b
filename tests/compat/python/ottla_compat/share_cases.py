"""Share consumers (KIP-932). librdkafka 2.16 has neither renewal nor a choice of the acquire mode."""

from typing import Mapping

from confluent_kafka import AcknowledgeType, Message, ShareConsumer
from confluent_kafka.admin import (
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
    ResourceType,
)

from .cases import case
from .lab import Lab, equal, holds, offsets, result, until, values


def queue(lab: Lab, records: int, configs: Mapping[str, str]) -> str:
    """Creates a topic with records, and a share group of its name that starts at its beginning."""
    name = lab.topic()
    lab.send(name, values(records, 0), {})
    changes = [
        ConfigEntry(key, value, incremental_operation=AlterConfigOpType.SET)
        for key, value in {"share.auto.offset.reset": "earliest", **configs}.items()
    ]
    group = ConfigResource(ResourceType.GROUP, name, incremental_configs=changes)
    result(lab.admin().incremental_alter_configs([group]))
    return name


def take(worker: ShareConsumer) -> list[Message]:
    """The records of the next poll that has any."""
    messages: list[Message] = []

    def has_some() -> bool:
        messages.extend(worker.poll(0.2))
        return bool(messages)

    until("records come", has_some)
    equal([], [one.error() for one in messages if one.error()], "errors")
    return messages


def commit(worker: ShareConsumer) -> None:
    equal([None], list(worker.commit_sync().values()), "failures of the commit")


@case
def share_consumer_accepts_implicitly_what_it_has_polled(lab: Lab) -> None:
    name = queue(lab, 1, {})
    with lab.share_consumer(name, {}) as worker:
        worker.subscribe([name])
        equal([0], offsets(take(worker)), "offsets of the first")
        commit(worker)
    lab.send(name, values(1), {})
    with lab.share_consumer(name, {}) as worker:
        worker.subscribe([name])
        equal([1], offsets(take(worker)), "offsets of the second")


@case
def share_consumer_accepts_releases_and_rejects(lab: Lab) -> None:
    letters = f"dlq.{lab.fresh_name()}"
    enabled = {"errors.deadletterqueue.group.enable": "true"}
    result(lab.admin().create_topics([NewTopic(letters, 1, 1, config=enabled)]))
    configs = {
        "errors.deadletterqueue.topic.name": letters,
        "errors.deadletterqueue.copy.record.enable": "true",
    }
    name = queue(lab, 3, configs)
    # By offset and delivery count.
    answers = {
        (0, 1): AcknowledgeType.ACCEPT,
        (1, 1): AcknowledgeType.RELEASE,
        (2, 1): AcknowledgeType.REJECT,
        (1, 2): AcknowledgeType.ACCEPT,
    }
    with lab.share_consumer(name, {"share.acknowledgement.mode": "explicit"}) as worker:
        worker.subscribe([name])
        while answers:
            for message in take(worker):
                delivery = (message.offset(), message.delivery_count())
                holds(delivery in answers, f"delivery {delivery} is expected")
                worker.acknowledge(message, answers.pop(delivery))
            commit(worker)
    equal([b"2-"], [one.value() for one in lab.read(letters, 1)], "dead letters")
