// Perjury's driver for segmentio/kafka-go, whose Writer is neither idempotent nor transactional.
package main

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	. "driver/protocol"
	"github.com/segmentio/kafka-go"
)

type client struct {
	p          Properties
	isolation  kafka.IsolationLevel
	dialer     *kafka.Dialer
	transport  *kafka.Transport
	writer     *kafka.Writer
	inbox      *Inbox
	generation atomic.Pointer[kafka.Generation]
	stop       func()
}

func main() {
	greeting := Object{"name": "kafka-go", "supports": []string{"groups"}, "lacks": []string{"idempotence"}}
	Serve(greeting, func() Client { return &client{inbox: NewInbox(), stop: func() {}} })
}

func (c *client) Failure(err error) Object {
	if code := kafka.Error(0); errors.As(err, &code) {
		return Object{"code": strings.ToUpper(strings.ReplaceAll(code.Title(), " ", "_")), "message": err.Error()}
	}
	return Object{"code": "error", "message": err.Error()}
}

func (c *client) Handle(ctx context.Context, r Request, reply Object) error {
	switch r.Op {
	case "open":
		c.open(r.Properties)
	case "close":
		c.stop()
		go func() { c.writer.Close(); c.transport.CloseIdleConnections() }()
	case "assign":
		c.stop()
		life, stop := context.WithCancel(context.Background())
		c.inbox, c.stop = NewInbox(), stop
		for partition, at := range r.Offsets {
			start := kafka.PartitionAssignment{ID: int(partition), Offset: kafka.FirstOffset}
			if at != nil {
				start.Offset = *at
			}
			go c.read(life, c.inbox, r.Topic, start)
		}
	case "subscribe":
		return c.subscribe(r.Topic)
	case "poll":
		return c.inbox.Poll(ctx, reply)
	case "commit":
		offsets := map[int]int64{}
		for partition, at := range r.Offsets {
			offsets[int(partition)] = *at
		}
		return c.inbox.Commit(func() error { return c.generation.Load().CommitOffsets(map[string]map[int]int64{r.Topic: offsets}) })
	case "committed":
		return c.committed(ctx, r, reply)
	case "watermarks", "offset-for-time":
		return c.list(ctx, r, reply)
	default:
		return errors.ErrUnsupported
	}
	return nil
}

func (c *client) open(p Properties) {
	timeout := p.Ms("request.timeout.ms", 10000)
	c.p, c.dialer = p, &kafka.Dialer{ClientID: p["client.id"], Timeout: timeout}
	c.transport = &kafka.Transport{ClientID: p["client.id"], MetadataTTL: time.Second}
	if p.ReadsCommitted() {
		c.isolation = kafka.ReadCommitted
	}
	c.writer = &kafka.Writer{Addr: kafka.TCP(p.Brokers()...), Transport: c.transport, Async: true, WriteTimeout: timeout,
		BatchTimeout: max(p.Ms("linger.ms", 0), time.Millisecond), RequiredAcks: kafka.RequiredAcks(p.Number("acks", -1)),
		Balancer: kafka.BalancerFunc(func(m kafka.Message, _ ...int) int { return m.Partition }),
		Completion: func(all []kafka.Message, err error) {
			for _, m := range all {
				if result := m.WriterData.(chan any); err != nil {
					result <- err
				} else if p["acks"] == "0" {
					result <- -1
				} else {
					result <- m.Offset
				}
			}
		}}
	c.writer.Compression.UnmarshalText([]byte(p["compression.type"]))
}

func (c *client) Send(ctx context.Context, r Request, results []chan any) error {
	var all []kafka.Message
	for i, one := range r.Records {
		m := kafka.Message{Topic: r.Topic, Partition: int(r.Partition), Key: []byte(one.Key), Value: []byte(one.Value), WriterData: results[i]}
		if one.Header != "" {
			m.Value, m.Headers = nil, []kafka.Header{{Key: "perjury", Value: []byte(one.Header)}}
		}
		if one.Timestamp != 0 {
			m.Time = time.UnixMilli(one.Timestamp)
		}
		all = append(all, m)
	}
	return c.writer.WriteMessages(ctx, all...)
}

func (c *client) read(life context.Context, inbox *Inbox, topic string, start kafka.PartitionAssignment) {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: c.p.Brokers(), Dialer: c.dialer, Topic: topic, Partition: start.ID, IsolationLevel: c.isolation,
		MaxBytes: c.p.Number("max.partition.fetch.bytes", 1<<20), MaxWait: time.Second, ReadLagInterval: -1, OffsetOutOfRangeError: true})
	defer func() { go reader.Close() }()
	reader.SetOffset(start.Offset)
	for life.Err() == nil {
		m, err := reader.FetchMessage(life)
		if errors.Is(err, kafka.OffsetOutOfRange) {
			inbox.Fail(err)
			return
		}
		// After any other error the reader tries again.
		if err == nil {
			record := Record{Partition: int32(m.Partition), Offset: m.Offset, Time: m.Time, Key: m.Key, Value: m.Value}
			for _, header := range m.Headers {
				record.Header = header.Value
			}
			inbox.Add(record)
		}
	}
}

func (c *client) subscribe(topic string) error {
	group, err := kafka.NewConsumerGroup(kafka.ConsumerGroupConfig{ID: c.p["group.id"], Brokers: c.p.Brokers(), Dialer: c.dialer, Topics: []string{topic},
		SessionTimeout: c.p.Ms("session.timeout.ms", 6000), RebalanceTimeout: c.p.Ms("max.poll.interval.ms", 6000), Timeout: c.dialer.Timeout,
		HeartbeatInterval: c.p.Ms("heartbeat.interval.ms", 500), JoinGroupBackoff: c.p.Ms("retry.backoff.max.ms", 200)})
	if err != nil {
		return err
	}
	c.stop = func() { group.Close() }
	go func() {
		for {
			generation, err := group.Next(context.Background())
			if errors.Is(err, kafka.ErrGroupClosed) {
				return
			} else if err == nil {
				ended := make(chan bool)
				generation.Start(func(life context.Context) { c.own(life, generation, topic); close(ended) })
				<-ended
			}
		}
	}()
	return nil
}

func (c *client) own(life context.Context, generation *kafka.Generation, topic string) {
	var partitions []int32
	var readers sync.WaitGroup
	for _, one := range generation.Assignments[topic] {
		partitions = append(partitions, int32(one.ID))
	}
	c.generation.Store(generation)
	c.inbox.Rebalance("assigned", partitions, generation.MemberID, generation.ID)
	for _, one := range generation.Assignments[topic] {
		readers.Add(1)
		go func() { c.read(life, c.inbox, topic, one); readers.Done() }()
	}
	<-life.Done()
	readers.Wait()
	c.inbox.Rebalance("revoked", partitions, generation.MemberID, generation.ID)
}

func (c *client) admin() *kafka.Client {
	return &kafka.Client{Addr: c.writer.Addr, Transport: c.transport}
}

func (c *client) committed(ctx context.Context, r Request, reply Object) error {
	asked, offsets := map[string][]int{}, map[int]any{}
	for _, partition := range r.Partitions {
		asked[r.Topic] = append(asked[r.Topic], int(partition))
	}
	answer, err := c.admin().OffsetFetch(ctx, &kafka.OffsetFetchRequest{GroupID: c.p["group.id"], Topics: asked})
	if err != nil {
		return err
	}
	for _, one := range answer.Topics[r.Topic] {
		offsets[one.Partition], err = OrNull(one.CommittedOffset), errors.Join(err, one.Error)
	}
	reply["offsets"] = offsets
	return errors.Join(answer.Error, err)
}

func (c *client) list(ctx context.Context, r Request, reply Object) error {
	asked := []kafka.OffsetRequest{{Partition: int(r.Partition), Timestamp: r.Timestamp}}
	if r.Op == "watermarks" {
		asked = []kafka.OffsetRequest{kafka.FirstOffsetOf(int(r.Partition)), kafka.LastOffsetOf(int(r.Partition))}
	}
	answer, err := c.admin().ListOffsets(ctx, &kafka.ListOffsetsRequest{Topics: map[string][]kafka.OffsetRequest{r.Topic: asked}, IsolationLevel: c.isolation})
	if err != nil {
		return err
	}
	found, offsets := answer.Topics[r.Topic][0], map[int32]any{r.Partition: nil}
	for at := range found.Offsets {
		offsets[r.Partition] = OrNull(at)
	}
	reply["watermarks"], reply["offsets"] = []int64{found.FirstOffset, found.LastOffset}, offsets
	return found.Error
}
