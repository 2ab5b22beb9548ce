// Perjury's driver for franz-go. The library commits offsets in a transaction only for a group of the same client.
package main

import (
	"context"
	"errors"
	"strings"
	"time"

	. "driver/protocol"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type client struct {
	*kgo.Client
	p        Properties
	inbox    *Inbox
	isMember bool
}

func main() {
	greeting := Object{"name": "franz-go", "supports": []string{"transactions", "groups", "pause"}, "lacks": []string{"send-offsets"}}
	Serve(greeting, func() Client { return new(client) })
}

func (c *client) Failure(err error) Object {
	if kafka := new(kerr.Error); errors.As(err, &kafka) {
		return Object{"code": kafka.Message, "message": kafka.Description}
	}
	return Object{"code": "error", "message": err.Error()}
}

func (c *client) Handle(ctx context.Context, r Request, reply Object) (err error) {
	switch r.Op {
	case "open":
		c.p = r.Properties
		return c.open()
	case "assign":
		starts := map[int32]kgo.Offset{}
		for partition, start := range r.Offsets {
			if starts[partition] = kgo.NoResetOffset().AtStart(); start != nil {
				starts[partition] = kgo.NoResetOffset().At(*start)
			}
		}
		return c.open(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.Topic: starts}), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	case "subscribe":
		return c.subscribe(r.Topic)
	case "poll":
		return c.poll(ctx, reply)
	case "pause":
		c.PauseFetchPartitions(map[string][]int32{r.Topic: r.Partitions})
	case "resume":
		c.ResumeFetchPartitions(map[string][]int32{r.Topic: r.Partitions})
	case "commit":
		return c.inbox.Commit(func() error { return c.commit(ctx, r) })
	case "committed":
		reply["offsets"], err = c.committed(ctx, r)
	case "watermarks":
		low, first := c.offset(ctx, r, -2)
		high, second := c.offset(ctx, r, -1)
		reply["watermarks"], err = []any{low, high}, errors.Join(first, second)
	case "offset-for-time":
		offsets := map[int32]any{}
		offsets[r.Partition], err = c.offset(ctx, r, r.Timestamp)
		reply["offsets"] = offsets
	case "init-transactions":
		_, _, err = c.ProducerID(ctx)
	case "begin-transaction":
		return c.BeginTransaction()
	case "commit-transaction":
		if err = c.Flush(ctx); err == nil {
			err = c.EndTransaction(ctx, kgo.TryCommit)
		}
	case "abort-transaction":
		if err = c.AbortBufferedRecords(ctx); err == nil {
			err = c.EndTransaction(ctx, kgo.TryAbort)
		}
	case "close":
		c.Close()
	default:
		return errors.ErrUnsupported
	}
	return err
}

// What a client consumes is one of its options, so each assignment gets a new one.
func (c *client) open(options ...kgo.Opt) (err error) {
	if c.Client != nil {
		go c.Client.Close()
	}
	when := func(is bool, more ...kgo.Opt) {
		if is {
			options = append(options, more...)
		}
	}
	when(c.p["enable.idempotence"] == "false", kgo.DisableIdempotentWrite())
	when(c.p["acks"] == "0", kgo.RequiredAcks(kgo.NoAck()))
	when(c.p["acks"] == "1", kgo.RequiredAcks(kgo.LeaderAck()))
	when(c.p.ReadsCommitted(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	when(c.p["transactional.id"] != "", kgo.TransactionalID(c.p["transactional.id"]), kgo.TransactionTimeout(c.p.Ms("transaction.timeout.ms", 0)))
	codecs := map[string]kgo.CompressionCodec{"gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}
	c.inbox = NewInbox()
	c.Client, err = kgo.NewClient(append(options,
		kgo.SeedBrokers(c.p.Brokers()...),
		kgo.ClientID(c.p["client.id"]),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RecordDeliveryTimeout(c.p.Ms("delivery.timeout.ms", 0)),
		kgo.ProducerBatchCompression(codecs[c.p["compression.type"]]),
		kgo.ProducerLinger(c.p.Ms("linger.ms", 0)),
		kgo.RequestTimeoutOverhead(max(c.p.Ms("request.timeout.ms", 10000), time.Second)),
		kgo.RetryBackoffFn(func(int) time.Duration { return c.p.Ms("retry.backoff.max.ms", 200) }),
		kgo.MetadataMinAge(100*time.Millisecond),
		kgo.MetadataMaxAge(c.p.Ms("metadata.max.age.ms", 5000)),
		kgo.FetchMaxWait(c.p.Ms("fetch.max.wait.ms", 50)),
		kgo.FetchMinBytes(int32(c.p.Number("fetch.min.bytes", 1))),
		kgo.FetchMaxPartitionBytes(int32(c.p.Number("max.partition.fetch.bytes", 1<<20))),
	)...)
	return err
}

func (c *client) subscribe(topic string) error {
	on := func(kind string) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, own *kgo.Client, partitions map[string][]int32) {
			member, generation := own.GroupMetadata()
			c.inbox.Rebalance(kind, partitions[topic], member, generation)
		}
	}
	balancer := kgo.RangeBalancer()
	if strategy := c.p["partition.assignment.strategy"]; strings.Contains(strategy, "Cooperative") {
		balancer = kgo.CooperativeStickyBalancer()
	} else if strings.Contains(strategy, "RoundRobin") {
		balancer = kgo.RoundRobinBalancer()
	}
	c.isMember = true
	return c.open(kgo.ConsumerGroup(c.p["group.id"]), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.Balancers(balancer),
		kgo.SessionTimeout(c.p.Ms("session.timeout.ms", 6000)), kgo.RebalanceTimeout(c.p.Ms("max.poll.interval.ms", 6000)),
		kgo.HeartbeatInterval(c.p.Ms("heartbeat.interval.ms", 500)),
		kgo.OnPartitionsAssigned(on("assigned")), kgo.OnPartitionsRevoked(on("revoked")), kgo.OnPartitionsLost(on("lost")))
}

func (c *client) Send(_ context.Context, r Request, results []chan any) error {
	for i, one := range r.Records {
		record := &kgo.Record{Topic: r.Topic, Partition: r.Partition, Key: []byte(one.Key), Value: []byte(one.Value)}
		if one.Header != "" {
			record.Value, record.Headers = nil, []kgo.RecordHeader{{Key: "perjury", Value: []byte(one.Header)}}
		}
		if one.Timestamp != 0 {
			record.Timestamp = time.UnixMilli(one.Timestamp)
		}
		c.Produce(context.Background(), record, func(record *kgo.Record, err error) {
			if err != nil {
				results[i] <- err
			} else if c.p["acks"] == "0" {
				results[i] <- -1
			} else {
				results[i] <- record.Offset
			}
		})
	}
	return nil
}

func (c *client) poll(ctx context.Context, reply Object) error {
	defer c.AllowRebalance()
	fetches := c.PollFetches(ctx)
	for _, r := range fetches.Records() {
		record := Record{Partition: r.Partition, Offset: r.Offset, Time: r.Timestamp, Key: r.Key, Value: r.Value}
		for _, header := range r.Headers {
			record.Header = header.Value
		}
		c.inbox.Add(record)
	}
	// A member rejoins and resets by itself.
	if err := fetches.Err(); err != nil && !c.isMember && !errors.Is(err, context.DeadlineExceeded) {
		c.inbox.Fail(err)
	}
	return c.inbox.Poll(ctx, reply)
}

func (c *client) commit(ctx context.Context, r Request) (err error) {
	offsets := map[int32]kgo.EpochOffset{}
	for partition, offset := range r.Offsets {
		offsets[partition] = kgo.EpochOffset{Epoch: -1, Offset: *offset}
	}
	c.CommitOffsetsSync(ctx, map[string]map[int32]kgo.EpochOffset{r.Topic: offsets}, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, answer *kmsg.OffsetCommitResponse, failed error) {
		if err = failed; err == nil {
			for _, topic := range answer.Topics {
				for _, one := range topic.Partitions {
					err = errors.Join(err, kerr.ErrorForCode(one.ErrorCode))
				}
			}
		}
	})
	return err
}

func (c *client) committed(ctx context.Context, r Request) (map[int32]any, error) {
	asked := kmsg.OffsetFetchRequest{Group: c.p["group.id"], RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: r.Topic, Partitions: r.Partitions}}}
	answer, err := asked.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	offsets, err := map[int32]any{}, kerr.ErrorForCode(answer.ErrorCode)
	for _, topic := range answer.Topics {
		for _, one := range topic.Partitions {
			offsets[one.Partition], err = OrNull(one.Offset), errors.Join(err, kerr.ErrorForCode(one.ErrorCode))
		}
	}
	return offsets, err
}

// The offset for a timestamp, or nil if there is none. -2 stands for the start of the log, and -1 for its end.
func (c *client) offset(ctx context.Context, r Request, timestamp int64) (any, error) {
	asked := kmsg.NewPtrListOffsetsRequest()
	partition := kmsg.ListOffsetsRequestTopicPartition{Partition: r.Partition, CurrentLeaderEpoch: -1, Timestamp: timestamp}
	asked.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: r.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}}}
	if c.p.ReadsCommitted() {
		asked.IsolationLevel = 1
	}
	answer, err := asked.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	found := answer.Topics[0].Partitions[0]
	return OrNull(found.Offset), kerr.ErrorForCode(found.ErrorCode)
}
