package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// workTime is the time between reading and committing. Most pauses begin in it, and are followed by
// a commit.
const workTime = 100 * time.Millisecond

// runMember is a member with the consumer protocol until SIGTERM. It reports what it does in the lines
// of tests/support/group_member.rs.
func runMember(bootstrap, topic, group, name string) {
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	reportAll := func(what string) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
			for _, partition := range topics[topic] {
				report(what, partition)
			}
		}
	}
	client := got(kgo.NewClient(
		kgo.SeedBrokers(bootstrap), kgo.ClientID(name), kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)),
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.ServerSideBalancer(),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.OnPartitionsAssigned(reportAll("assigned")),
		kgo.OnPartitionsRevoked(reportAll("revoked")), kgo.OnPartitionsLost(reportAll("revoked")),
	))
	defer client.CloseAllowingRebalance()
	for running.Err() == nil {
		if records := client.PollFetches(running).Records(); len(records) > 0 {
			readAndCommit(client, records)
		}
		client.AllowRebalance()
	}
}

func readAndCommit(client *kgo.Client, records []*kgo.Record) {
	next := make(map[int32]int64)
	for _, record := range records {
		report("read", record.Partition, record.Offset)
		next[record.Partition] = record.Offset + 1
	}
	time.Sleep(workTime)
	began, outcome := time.Now().UnixMicro(), "committed"
	if client.CommitRecords(context.Background(), records...) != nil {
		outcome = "refused"
	}
	for partition, offset := range next {
		report(outcome, partition, offset, began)
	}
}

func report(what string, numbers ...any) {
	fmt.Println(append([]any{"@", time.Now().UnixMicro(), what}, numbers...)...)
}
