import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.MemberDescription;
import org.apache.kafka.clients.admin.MemberToRemove;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.GroupNotEmptyException;
import org.apache.kafka.common.errors.InvalidRegularExpression;
import org.apache.kafka.common.errors.UnreleasedInstanceIdException;
import org.apache.kafka.common.errors.UnsupportedAssignorException;

/** The Java consumer with the consumer protocol (KIP-848): cases of the classic protocol again, and its own. */
final class ConsumerProtocolCases {
    private static final Duration TURN = Duration.ofMillis(100);

    private ConsumerProtocolCases() {}

    static void addTo(Map<String, Case> cases) {
        add(cases, "goes_on_where_it_committed", GroupCases::continued);
        add(cases, "shares_partitions_and_takes_over", GroupCases::shared);
        add(cases, "lets_members_keep_what_they_have", GroupCases::cooperative);
        add(cases, "hands_over_at_the_committed_offsets", ConsumerProtocolCases::handedOver);
        add(cases, "assigns_ranges", ConsumerProtocolCases::ranges);
        add(cases, "refuses_an_unknown_assignor", ConsumerProtocolCases::unknownAssignor);
        add(cases, "lets_a_static_member_come_back", GroupCases::staticMember);
        add(cases, "refuses_an_instance_id_in_use", ConsumerProtocolCases::instanceInUse);
        add(cases, "subscribes_by_pattern", ConsumerProtocolCases::pattern);
        add(cases, "matches_topics_that_come_later", ConsumerProtocolCases::laterTopic);
        add(cases, "refuses_an_invalid_pattern", ConsumerProtocolCases::invalidPattern);
        add(cases, "follows_a_recreated_topic", ConsumerProtocolCases::recreated);
        add(cases, "commits_offsets_in_transactions", TransactionCases::chain);
        add(cases, "forgets_offsets_of_aborted_transactions", TransactionCases::abortedChain);
        add(cases, "groups_are_listed_described_and_deleted", ConsumerProtocolCases::administered);
        add(cases, "members_are_removed_by_an_admin", ConsumerProtocolCases::removed);
        add(cases, "offsets_are_altered_and_deleted", GroupCases::alteredOffsets);
    }

    private static void add(Map<String, Case> cases, String name, Case test) {
        cases.put("consumer_protocol_" + name, lab -> test.run(lab.withConsumerProtocol()));
    }

    private static KafkaConsumer<byte[], byte[]> subscriber(
            Lab lab, String group, Map<String, Object> settings, String... topics) {
        KafkaConsumer<byte[], byte[]> member = GroupCases.member(lab, group, settings);
        member.subscribe(List.of(topics));
        return member;
    }

    /** Polls until the member fails with this exception, and closes it. */
    private static void refused(Class<? extends Exception> kind, KafkaConsumer<byte[], byte[]> member)
            throws Exception {
        try {
            Lab.fails(kind, () -> Lab.poll(member, 1));
        } finally {
            member.close(CloseOptions.timeout(Duration.ofSeconds(1)));
        }
    }

    private static void handedOver(Lab lab) throws Exception {
        String topic = lab.topic(2, Map.of());
        String group = lab.freshName();
        for (int number = 0; number < 2; number++) {
            lab.send(new TopicPartition(topic, number), Map.of(), Lab.values(10, 10));
        }
        try (KafkaConsumer<byte[], byte[]> first = subscriber(lab, group, Map.of(), topic)) {
            Lab.poll(first, 20);
            first.commitSync();
            try (KafkaConsumer<byte[], byte[]> second = subscriber(lab, group, Map.of(), topic)) {
                Lab.eventually("the second has a partition", () -> {
                    Lab.equal(0, first.poll(TURN).count() + second.poll(TURN).count(), "records read again");
                    return !second.assignment().isEmpty();
                });
                TopicPartition moved = second.assignment().iterator().next();
                Lab.holds(!first.assignment().contains(moved), "the first has given it up");
                lab.send(moved, Map.of(), Lab.values(5, 10));
                Lab.equal(10L, Lab.poll(second, 5).get(0).offset(), "first offset of the second");
                second.commitSync();
                Lab.equal(15L, first.committed(Set.of(moved)).get(moved).offset(), "committed offset");
            }
        }
    }

    private static void ranges(Lab lab) throws Exception {
        String left = lab.topic(3, Map.of());
        String right = lab.topic(3, Map.of());
        String group = lab.freshName();
        Map<String, Object> one = Map.of("group.remote.assignor", "range", "group.instance.id", "a");
        Map<String, Object> two = Map.of("group.remote.assignor", "range", "group.instance.id", "b");
        try (KafkaConsumer<byte[], byte[]> first = subscriber(lab, group, one, left, right);
                KafkaConsumer<byte[], byte[]> second = subscriber(lab, group, two, left, right);
                Admin admin = lab.admin()) {
            GroupCases.settle(6, List.of(first, second));
            Lab.equal(Set.of(new TopicPartition(left, 2), new TopicPartition(right, 2)), second.assignment(),
                    "partitions of the last instance");
            Lab.equal("range", GroupCases.description(admin, group).partitionAssignor(), "assignor");
        }
    }

    private static void unknownAssignor(Lab lab) throws Exception {
        Map<String, Object> unknown = Map.of("group.remote.assignor", "unheard-of");
        refused(UnsupportedAssignorException.class, subscriber(lab, lab.freshName(), unknown, lab.topic(1, Map.of())));
    }

    /** Unlike in a classic group, the newer member loses. */
    private static void instanceInUse(Lab lab) throws Exception {
        TopicPartition partition = lab.partition();
        String group = lab.freshName();
        Map<String, Object> one = Map.of("group.instance.id", "one");
        try (KafkaConsumer<byte[], byte[]> older = subscriber(lab, group, one, partition.topic())) {
            GroupCases.settle(1, List.of(older));
            refused(UnreleasedInstanceIdException.class, subscriber(lab, group, one, partition.topic()));
            lab.send(partition, Map.of(), Lab.values(3, 10));
            Lab.poll(older, 3);
            older.commitSync();
            Lab.equal(3L, older.committed(Set.of(partition)).get(partition).offset(), "commit of the older");
        }
    }

    private static void pattern(Lab lab) throws Exception {
        TopicPartition partition = lab.partition();
        try (KafkaConsumer<byte[], byte[]> member = GroupCases.member(lab, lab.freshName(), Map.of());
                Admin admin = lab.admin()) {
            create(admin, partition.topic() + "-more", 1); // the whole name has to match
            lab.send(partition, Map.of(), Lab.values(1, 10));
            member.subscribe(new SubscriptionPattern("[a-z]{4}" + partition.topic().substring(4)));
            Lab.poll(member, 1);
            Lab.equal(Set.of(partition), member.assignment(), "partitions");
        }
    }

    private static void laterTopic(Lab lab) throws Exception {
        String early = lab.topic(1, Map.of());
        String late = early + "-late";
        try (KafkaConsumer<byte[], byte[]> member = GroupCases.member(lab, lab.freshName(), Map.of());
                Admin admin = lab.admin()) {
            member.subscribe(new SubscriptionPattern(early + "(-.*)?"));
            GroupCases.settle(1, List.of(member));
            create(admin, late, 2);
            GroupCases.settle(3, List.of(member));
            lab.send(new TopicPartition(late, 1), Map.of(), Lab.values(1, 10));
            Lab.equal(late, Lab.poll(member, 1).get(0).topic(), "topic of the record");
        }
    }

    private static void create(Admin admin, String topic, int partitions) throws Exception {
        GroupCases.done(admin.createTopics(List.of(new NewTopic(topic, partitions, (short) 1))).all());
    }

    private static void invalidPattern(Lab lab) throws Exception {
        // The second is valid in Java, but not in RE2.
        for (String pattern : List.of("(unclosed", "a(?=b)")) {
            KafkaConsumer<byte[], byte[]> member = GroupCases.member(lab, lab.freshName(), Map.of());
            member.subscribe(new SubscriptionPattern(pattern));
            refused(InvalidRegularExpression.class, member);
        }
    }

    private static void recreated(Lab lab) throws Exception {
        TopicPartition partition = lab.partition();
        lab.send(partition, Map.of(), Lab.values(5, 10));
        Map<String, Object> settings = Map.of("allow.auto.create.topics", false);
        try (KafkaConsumer<byte[], byte[]> member = subscriber(lab, lab.freshName(), settings, partition.topic());
                Admin admin = lab.admin()) {
            Lab.poll(member, 5);
            member.commitSync();
            GroupCases.done(admin.deleteTopics(List.of(partition.topic())).all());
            Lab.eventually("the partition is revoked", () -> member.poll(TURN).isEmpty()
                    && member.assignment().isEmpty());
            create(admin, partition.topic(), 2);
            lab.send(partition, Map.of(), Lab.values(8, 10));
            Lab.equal(0L, Lab.poll(member, 8).get(0).offset(), "first offset of the new topic");
            Lab.equal(2, member.assignment().size(), "partitions");
        }
    }

    private static void administered(Lab lab) throws Exception {
        String topic = lab.topic(2, Map.of());
        String group = lab.freshName();
        try (Admin admin = lab.admin()) {
            try (KafkaConsumer<byte[], byte[]> member = subscriber(lab, group, Map.of("client.id", "tester"), topic)) {
                GroupCases.settle(2, List.of(member));
                ConsumerGroupDescription described = GroupCases.description(admin, group);
                Optional<Integer> epoch = Optional.of(member.groupMetadata().generationId());
                Lab.equal(List.of(GroupType.CONSUMER, GroupState.STABLE, "uniform", epoch, epoch, 1),
                        List.of(described.type(), described.groupState(), described.partitionAssignor(),
                                described.groupEpoch(), described.targetAssignmentEpoch(), described.members().size()),
                        "the group");
                MemberDescription one = described.members().iterator().next();
                Lab.equal(List.of(member.groupMetadata().memberId(), "tester", "/127.0.0.1", epoch, Optional.of(true)),
                        List.of(one.consumerId(), one.clientId(), one.host(), one.memberEpoch(), one.upgraded()),
                        "the member");
                Lab.equal(member.assignment(), one.assignment().topicPartitions(), "assignment");
                Lab.equal(Optional.of(one.assignment()), one.targetAssignment(), "target");
                Lab.holds(isListed(admin, group, GroupType.CONSUMER), "it is listed with its type");
                Lab.holds(!isListed(admin, group, GroupType.CLASSIC), "it is not listed as classic");
                Lab.fails(GroupNotEmptyException.class, () -> delete(admin, group));
            }
            Lab.equal(GroupState.EMPTY, GroupCases.description(admin, group).groupState(), "state without members");
            delete(admin, group);
            Lab.fails(GroupIdNotFoundException.class, () -> GroupCases.description(admin, group));
            Lab.holds(!isListed(admin, group, GroupType.CONSUMER), "it is not listed any more");
        }
    }

    private static boolean isListed(Admin admin, String group, GroupType type) throws Exception {
        return GroupCases.done(admin.listGroups(new ListGroupsOptions().withTypes(Set.of(type))).all()).stream()
                .anyMatch(one -> one.groupId().equals(group));
    }

    private static void delete(Admin admin, String group) throws Exception {
        GroupCases.done(admin.deleteConsumerGroups(List.of(group)).all());
    }

    private static void removed(Lab lab) throws Exception {
        String topic = lab.topic(2, Map.of());
        String group = lab.freshName();
        try (KafkaConsumer<byte[], byte[]> staying = subscriber(lab, group, Map.of(), topic);
                Admin admin = lab.admin()) {
            try (KafkaConsumer<byte[], byte[]> away = subscriber(lab, group, Map.of("group.instance.id", "a"), topic)) {
                GroupCases.settle(2, List.of(staying, away));
            }
            Set<Integer> epochs = new HashSet<>();
            GroupCases.description(admin, group).members().forEach(one -> epochs.add(one.memberEpoch().get()));
            Lab.equal(Set.of(-2, staying.groupMetadata().generationId()), epochs, "epochs while one is away");
            GroupCases.done(admin.removeMembersFromConsumerGroup(
                    group, new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove("a")))).all());
            Lab.equal(1, GroupCases.description(admin, group).members().size(), "members");
            GroupCases.settle(2, List.of(staying));
        }
    }
}
