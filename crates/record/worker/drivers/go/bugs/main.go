// Shows kafka-go's aborted reads without Perjury or its driver: `go run . HOST:PORT`, after node/bugs.mjs has written its topic.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/segmentio/kafka-go"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: os.Args[1:], Topic: "bugs-aborted", IsolationLevel: kafka.ReadCommitted})
	for m, err := reader.FetchMessage(ctx); err == nil; m, err = reader.FetchMessage(ctx) {
		fmt.Printf("offset %d: %q\n", m.Offset, m.Value)
	}
}
