package main

import (
	"bufio"
	"context"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

// printValues prints so many values from the start of a topic, one a line.
func printValues(bootstrap, topic string, count int) {
	client := got(kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ConsumeTopics(topic)))
	defer client.Close()
	output := bufio.NewWriterSize(os.Stdout, 1<<16)
	defer output.Flush()
	for count > 0 {
		fetches := client.PollRecords(context.Background(), count)
		for _, record := range got(fetches.Records(), fetches.Err()) {
			got(output.Write(record.Value))
			got(output.WriteString("\n"))
			count--
		}
	}
}
