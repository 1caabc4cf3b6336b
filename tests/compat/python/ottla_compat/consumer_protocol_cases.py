"""Consumers with the consumer protocol (KIP-848): cases of the classic protocol again, and its own."""

from confluent_kafka import ConsumerGroupState, ConsumerGroupType, KafkaError

from . import group_cases
from .cases import Case, register
from .group_cases import assigned, member, settle
from .lab import Lab, equal, holds, poll_error, result


def case(function: Case) -> Case:
    """Registers a case whose consumers use the consumer protocol."""

    def run(lab: Lab) -> None:
        lab.has_consumer_protocol = True
        function(lab)

    register(f"consumer_protocol_{function.__name__}", run)
    return function


case(group_cases.a_group_goes_on_where_it_committed)
case(group_cases.offsets_are_committed_by_themselves)
case(group_cases.cooperative_members_keep_what_they_have)
case(group_cases.added_partitions_are_shared_out)
case(group_cases.a_pattern_matches_topics_that_come_later)
case(group_cases.a_static_member_comes_back_to_its_partitions)
case(group_cases.members_in_threads_read_everything)


@case
def members_share_ranges_and_are_described(lab: Lab) -> None:
    topic, group = lab.topic(partitions=4), lab.fresh_name()
    first, second = [member(lab, group, {"group.remote.assignor": "range"}) for _ in range(2)]
    for each in [first, second]:
        each.subscribe([topic])
    settle(4, [first, second])
    holds({number for _, number in assigned(first)} in [{0, 1}, {2, 3}], "the first has a range")
    first.close()
    settle(4, [second])
    described = result(lab.admin().describe_consumer_groups([group]))
    equal(
        (ConsumerGroupType.CONSUMER, ConsumerGroupState.STABLE, "range"),
        (described.type, described.state, described.partition_assignor),
        "the group",
    )
    (only,) = described.members
    equal(4, len(only.target_assignment.topic_partitions), "partitions in the target")
    second.close()


@case
def an_instance_id_in_use_is_refused(lab: Lab) -> None:
    topic, group = lab.topic(), lab.fresh_name()
    older, newer = [member(lab, group, {"group.instance.id": "one"}) for _ in range(2)]
    older.subscribe([topic])
    settle(1, [older])
    newer.subscribe([topic])
    error = poll_error(newer)
    equal(KafkaError._FATAL, error.code(), "error of the newer member")
    holds("instance" in error.str().lower(), f"{error} tells of the instance id")
    settle(1, [older])
    older.close()
    newer.close()
