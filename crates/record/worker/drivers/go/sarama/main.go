// Perjury's driver for sarama. Its queries of offsets ignore the isolation level, so it leaves those to Perjury.
package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	. "driver/protocol"
	"github.com/IBM/sarama"
)

type client struct {
	p        Properties
	config   *sarama.Config
	base     sarama.Client
	producer sarama.AsyncProducer
	readers  []sarama.PartitionConsumer
	inbox    *Inbox
	membership
}

func main() {
	greeting := Object{"name": "sarama", "supports": supports, "lacks": []string{"offset-queries"}}
	Serve(greeting, func() Client { return &client{inbox: NewInbox()} })
}

// sarama has the numbers of errors, and Perjury knows their names.
func (c *client) Failure(err error) Object {
	failure := Object{"code": "error", "message": err.Error(), "fatal": c.isFatal()}
	if code := sarama.KError(0); errors.As(err, &code) {
		failure["code"] = fmt.Sprint(int(code))
	}
	return failure
}

func (c *client) Handle(ctx context.Context, r Request, reply Object) error {
	switch r.Op {
	case "open":
		return c.open(r.Properties)
	case "close":
		c.unassign()
		c.leave()
		if c.producer != nil {
			c.producer.AsyncClose()
		}
		if c.base != nil {
			// It has to outlive the requests of its producer and consumers.
			time.AfterFunc(c.config.Net.ReadTimeout, func() { c.base.Close() })
		}
		return nil
	case "assign":
		return c.assign(r)
	case "poll":
		return c.inbox.Poll(ctx, reply)
	}
	return c.coordinate(r, reply)
}

func (c *client) open(p Properties) error {
	k := sarama.NewConfig()
	c.p, c.config = p, k
	if id := p["client.id"]; id != "" {
		k.ClientID = id
	}
	k.Metadata.Full, k.Metadata.RefreshFrequency = false, p.Ms("metadata.max.age.ms", 5000)
	k.Producer.Return.Successes, k.Consumer.Return.Errors = true, true
	k.Producer.Partitioner = sarama.NewManualPartitioner
	k.Producer.RequiredAcks = sarama.RequiredAcks(p.Number("acks", -1))
	k.Producer.Retry.Max = min(p.Number("retries", k.Producer.Retry.Max), 100)
	k.Producer.Flush.Frequency = p.Ms("linger.ms", 0)
	k.Producer.Timeout = p.Ms("request.timeout.ms", 10000)
	k.Producer.Compression = map[string]sarama.CompressionCodec{"gzip": 1, "snappy": 2, "lz4": 3, "zstd": 4}[p["compression.type"]]
	k.Net.ReadTimeout, k.Net.DialTimeout = max(k.Producer.Timeout, p.Ms("max.poll.interval.ms", 0))+time.Second, k.Producer.Timeout
	k.Net.MaxOpenRequests = p.Number("max.in.flight.requests.per.connection", 5)
	if p["enable.idempotence"] == "true" {
		k.Producer.Idempotent, k.Net.MaxOpenRequests = true, 1
	}
	if p.ReadsCommitted() {
		k.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	k.Consumer.MaxWaitTime, k.Consumer.Retry.Backoff = p.Ms("fetch.max.wait.ms", 100), p.Ms("retry.backoff.max.ms", 200)
	k.Consumer.Fetch.Min, k.Consumer.Fetch.Default = int32(p.Number("fetch.min.bytes", 1)), int32(p.Number("max.partition.fetch.bytes", 1<<20))
	c.configure(k)
	// Without Metadata.Full this connects to nobody.
	base, err := sarama.NewClient(p.Brokers(), k)
	c.base = base
	return err
}

func (c *client) startProducer() error {
	if c.producer != nil {
		return nil
	}
	producer, err := sarama.NewAsyncProducerFromClient(c.base)
	if err != nil {
		return err
	}
	c.producer = producer
	go func() {
		for m := range producer.Successes() {
			if c.p["acks"] == "0" {
				m.Offset = -1
			}
			m.Metadata.(chan any) <- m.Offset
		}
	}()
	go func() {
		for failed := range producer.Errors() {
			if result, ok := failed.Msg.Metadata.(chan any); ok {
				result <- failed.Err
			}
		}
	}()
	return nil
}

func (c *client) Send(_ context.Context, r Request, results []chan any) error {
	if err := c.startProducer(); err != nil {
		return err
	}
	for i, one := range r.Records {
		m := &sarama.ProducerMessage{Topic: r.Topic, Partition: r.Partition, Key: sarama.StringEncoder(one.Key), Value: sarama.StringEncoder(one.Value), Metadata: results[i]}
		if one.Header != "" {
			m.Value, m.Headers = nil, []sarama.RecordHeader{{Key: []byte("perjury"), Value: []byte(one.Header)}}
		}
		if one.Timestamp != 0 {
			m.Timestamp = time.UnixMilli(one.Timestamp)
		}
		c.producer.Input() <- m
	}
	return nil
}

func (c *client) unassign() {
	for _, reader := range c.readers {
		reader.AsyncClose()
	}
	c.readers = nil
}

func (c *client) assign(r Request) error {
	c.unassign()
	inbox := NewInbox()
	c.inbox = inbox
	consumer, err := sarama.NewConsumerFromClient(c.base)
	if err != nil {
		return err
	}
	for partition, at := range r.Offsets {
		start := sarama.OffsetOldest
		if at != nil {
			start = *at
		}
		reader, err := consumer.ConsumePartition(r.Topic, partition, start)
		if err != nil {
			return err
		}
		c.readers = append(c.readers, reader)
		go receive(reader.Messages(), inbox)
		go func() {
			// sarama retries what it can, and otherwise closes its channels.
			last := errors.New("the partition consumer has ended")
			for failed := range reader.Errors() {
				last = failed.Err
			}
			inbox.Fail(last)
		}()
	}
	return nil
}

func receive(messages <-chan *sarama.ConsumerMessage, inbox *Inbox) {
	for m := range messages {
		record := Record{Partition: m.Partition, Offset: m.Offset, Time: m.Timestamp, Key: m.Key, Value: m.Value}
		for _, header := range m.Headers {
			record.Header = header.Value
		}
		inbox.Add(record)
	}
}
