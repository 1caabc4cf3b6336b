package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// runThroughFailover never returns. frameworks/link_clients.rs describes its arguments and output.
func runThroughFailover(servers []string, topic string) {
	client := got(kgo.NewClient(kgo.SeedBrokers(servers...), kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic)))
	go func() {
		for {
			fetches := client.PollFetches(context.Background())
			fetches.EachError(func(_ string, _ int32, err error) { fmt.Println("failed:", err) })
			fetches.EachRecord(func(record *kgo.Record) { fmt.Printf("read %s %d\n", record.Value, record.Offset) })
		}
	}()
	report := func(record *kgo.Record, err error) {
		if err != nil {
			fmt.Println("failed:", err)
			return
		}
		fmt.Printf("acked %s %d\n", record.Value, record.Offset)
	}
	for number := 0; ; number++ {
		client.Produce(context.Background(), &kgo.Record{Topic: topic, Value: []byte(strconv.Itoa(number))}, report)
		time.Sleep(20 * time.Millisecond)
	}
}
