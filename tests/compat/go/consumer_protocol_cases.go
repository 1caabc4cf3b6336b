package main

import (
	"github.com/twmb/franz-go/pkg/kgo"
)

// Consumers with the consumer protocol (KIP-848): cases of the classic protocol again, and its own.
// None has static members: franz-go 1.22.3 leaves without its instance id, which Kafka refuses, too.
func consumerProtocolCases() []namedCase {
	return []namedCase{
		withConsumerProtocol("lets_members_keep_what_they_have", "uniform", cooperative),
		withConsumerProtocol("lets_many_members_read_everything", "uniform", manyMembers),
		withConsumerProtocol("hands_over_at_the_committed_offsets", "uniform", handedOver),
		withConsumerProtocol("hands_over_ranges_at_the_committed_offsets", "range", handedOver),
		withConsumerProtocol("shares_out_added_partitions", "uniform", addedPartitions),
		withConsumerProtocol("matches_topics_that_come_later", "uniform", groupPattern),
	}
}

// withConsumerProtocol also checks the type of the group, because the client falls back to the
// classic protocol without an error.
func withConsumerProtocol(name, assignor string, run testCase) namedCase {
	return namedCase{"consumer_protocol_" + name, func(l *lab) {
		l.memberOptions = []kgo.Opt{kgo.ServerSideBalancer()}
		if assignor == "range" {
			l.memberOptions = append(l.memberOptions, kgo.Balancers(kgo.RangeBalancer()))
		}
		run(l)
		described := got(l.admin.DescribeConsumerGroups(l.ctx, l.lastGroup))[l.lastGroup]
		must(described.Err, "describing it as a consumer group")
		equal(assignor, described.AssignorName, "assignor")
		holds(len(described.Members) > 0, "the group has members")
		for _, one := range described.Members {
			equal(1, one.MemberType, "type of a member")
		}
	}}
}

func handedOver(l *lab) {
	topic, group := l.topic(2), l.freshName()
	l.send(topic, spread(20, 2))
	first := l.member(group, topic)
	must(first.CommitRecords(l.ctx, l.poll(first.Client, 20)...), "committing")
	second := l.member(group, topic)
	settle(2, first, second)
	first.Close()
	settle(2, second)
	l.send(topic, spread(2, 2))
	equal([]int64{10, 10}, offsets(l.poll(second.Client, 2)), "offsets of the second")
}
