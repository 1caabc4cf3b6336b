package main

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Share consumers (KIP-932).
func shareCases() []namedCase {
	return []namedCase{
		{"share_consumer_accepts_releases_and_rejects", shareAnswers},
		{"share_consumers_with_a_record_limit_divide_a_batch", shareRecordLimit},
		{"share_consumer_keeps_a_lock_that_it_renews", shareRenewed},
	}
}

// queue creates a topic with records, and a share group of the same name that starts at its beginning.
func (l *lab) queue(records int, configs ...string) string {
	name := l.topic(1)
	l.send(name, values(records, 0), kgo.ProducerLinger(100*time.Millisecond))
	l.configureGroup(name, append(configs, "share.auto.offset.reset=earliest")...)
	return name
}

func (l *lab) configureGroup(group string, configs ...string) {
	request := kmsg.NewIncrementalAlterConfigsRequestResource()
	request.ResourceType, request.ResourceName = kmsg.ConfigResourceTypeGroupConfig, group
	for name, value := range configMap(configs...) {
		request.Configs = append(request.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value})
	}
	all := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{request}}
	equal(0, got(all.RequestWith(l.ctx, l.client())).Resources[0].ErrorCode, "error of the change")
}

// worker takes at most this many records at a time. An acknowledgement that fails ends the process.
func (l *lab) worker(queue string, recordsMax int32) *kgo.Client {
	return l.client(
		kgo.ShareGroup(queue),
		kgo.ConsumeTopics(queue),
		kgo.ShareMaxRecords(recordsMax),
		kgo.ShareMaxRecordsStrict(),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			for _, result := range results {
				must(result.Err, "acknowledging")
			}
		}),
	)
}

func (l *lab) waitUntilFinished(queue string) {
	until("all records are finished", func() bool {
		described := got(l.admin.DescribeShareGroupOffsets(l.ctx, queue))[queue]
		position, isKnown := described.Offsets.Lookup(queue, 0)
		return isKnown && position.Lag == 0
	})
}

func shareAnswers(l *lab) {
	letters := "dlq." + l.freshName()
	got(l.admin.CreateTopic(l.ctx, 1, 1, configMap("errors.deadletterqueue.group.enable=true"), letters))
	queue := l.queue(3, "errors.deadletterqueue.topic.name="+letters, "errors.deadletterqueue.copy.record.enable=true")
	worker := l.worker(queue, 10)
	answers := map[string]kgo.AckStatus{
		"0#1": kgo.AckAccept, "1#1": kgo.AckRelease, "2#1": kgo.AckReject, "1#2": kgo.AckAccept,
	}
	for len(answers) > 0 {
		fetches := worker.PollFetches(l.ctx)
		must(fetches.Err(), "fetching")
		for _, record := range fetches.Records() {
			delivery := fmt.Sprintf("%d#%d", record.Offset, record.DeliveryCount())
			holds(answers[delivery] != 0, "delivery "+delivery+" is expected")
			record.Ack(answers[delivery])
			delete(answers, delivery)
		}
		must(worker.FlushAcks(l.ctx), "flushing")
	}
	l.waitUntilFinished(queue)
	equal([]string{"2-"}, texts(l.read(letters, 1)), "dead letters")
}

func shareRecordLimit(l *lab) {
	queue := l.queue(8)
	equal(consecutive(0, 3), offsets(l.poll(l.worker(queue, 3), 3)), "offsets of the first")
	equal(consecutive(3, 2), offsets(l.poll(l.worker(queue, 2), 2)), "offsets of the second")
}

func shareRenewed(l *lab) {
	queue := l.queue(1, "share.record.lock.duration.ms=2000")
	slow := l.worker(queue, 1)
	held := l.poll(slow, 1)[0]
	other := l.worker(queue, 1)
	for range 7 {
		held.Ack(kgo.AckRenew)
		must(slow.FlushAcks(l.ctx), "renewing")
		l.pollNothing(other, "records of the other")
	}
	held.Ack(kgo.AckAccept)
	must(slow.FlushAcks(l.ctx), "accepting")
	l.waitUntilFinished(queue)
}
