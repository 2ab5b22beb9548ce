// Reads orders and writes invoices with franz-go, at least once. That holds with the argument flush, and not with no-flush.
package main

import (
	"context"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(os.Getenv("KAFKA_BOOTSTRAP_SERVERS")),
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.DisableAutoCommit(),
	)
	check(err)
	ctx := context.Background()
	for {
		orders := client.PollFetches(ctx).Records()
		for _, order := range orders {
			invoice := &kgo.Record{Topic: "invoices", Key: order.Key, Value: order.Value}
			client.Produce(ctx, invoice, func(_ *kgo.Record, err error) { check(err) })
		}
		if os.Args[1] == "flush" {
			check(client.Flush(ctx))
		}
		check(client.CommitRecords(ctx, orders...))
	}
}
