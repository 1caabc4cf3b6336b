package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// runThroughGrowth never returns. frameworks/growth.rs describes its arguments and output.
func runThroughGrowth(servers []string, topic string) {
	const keys = 50
	// They are separate clients, so that neither learns of new partitions from the other.
	producer := got(kgo.NewClient(kgo.SeedBrokers(servers...)))
	consumer := got(kgo.NewClient(
		kgo.SeedBrokers(servers...), kgo.ConsumerGroup("franz-go"), kgo.ConsumeTopics(topic), kgo.AutoCommitInterval(time.Second),
	))
	go func() {
		for {
			consumer.PollFetches(context.Background()).EachRecord(func(record *kgo.Record) {
				fmt.Printf("read %s %s %d\n", record.Key, record.Value, record.Partition)
			})
		}
	}()
	report := func(_ *kgo.Record, err error) {
		if err != nil {
			fmt.Println("failed:", err)
		}
	}
	for count := 0; ; count++ {
		key, value := fmt.Sprintf("franz-go-%d", count%keys), strconv.Itoa(count/keys)
		producer.Produce(context.Background(), &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}, report)
		time.Sleep(30 * time.Millisecond)
	}
}
