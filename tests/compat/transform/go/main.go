// A module for the tests of functions, written for Redpanda's transform SDK. The tests compile it with
// GOOS=wasip1 GOARCH=wasm.
//
// It adds the sum of the quantities in "items" to each value, as "total", and writes the result to each target.
package main

import (
	"encoding/json"
	"fmt"
	"os"

	"github.com/redpanda-data/redpanda/src/transform-sdk/go/transform"
)

var targets []string

func main() {
	for {
		target, found := os.LookupEnv(fmt.Sprintf("REDPANDA_OUTPUT_TOPIC_%d", len(targets)))
		if !found {
			break
		}
		targets = append(targets, target)
	}
	transform.OnRecordWritten(addTotal)
}

func addTotal(event transform.WriteEvent, writer transform.RecordWriter) error {
	var order map[string]any
	if err := json.Unmarshal(event.Record().Value, &order); err != nil {
		return err
	}
	items, _ := order["items"].([]any)
	total := 0.0
	for _, item := range items {
		fields, _ := item.(map[string]any)
		quantity, _ := fields["quantity"].(float64)
		total += quantity
	}
	order["total"] = total
	order["source"] = os.Getenv("REDPANDA_INPUT_TOPIC")
	value, err := json.Marshal(order)
	if err != nil {
		return err
	}
	for _, target := range targets {
		result := transform.Record{Key: event.Record().Key, Value: value}
		if err := writer.Write(result, transform.ToTopic(target)); err != nil {
			return err
		}
	}
	return nil
}
