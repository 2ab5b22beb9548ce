// Perjury's driver for franz-go: sends, polls and offset queries, without groups and transactions.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type object = map[string]any

type request struct {
	ID, Client, Timestamp int64
	Timeout               int64 `json:"timeout_ms"`
	Op, Topic             string
	Partition             int32
	Properties            map[string]string
	Offsets               map[int32]*int64
	Records               []struct {
		Key, Value, Header string
		Timestamp          int64
	}
}

type client struct {
	*kgo.Client
	properties map[string]string
}

var output sync.Mutex

func say(line object) {
	output.Lock()
	defer output.Unlock()
	json.NewEncoder(os.Stdout).Encode(line)
}

func failure(err error) object {
	if kafka, ok := errors.AsType[*kerr.Error](err); ok {
		return object{"code": kafka.Message, "message": kafka.Description}
	}
	return object{"code": "error", "message": err.Error()}
}

func main() {
	build, _ := debug.ReadBuildInfo()
	for _, module := range build.Deps {
		if module.Path == "github.com/twmb/franz-go" {
			say(object{"protocol": 1, "name": "franz-go", "version": module.Version})
		}
	}
	queues, input := map[int64]chan request{}, json.NewDecoder(os.Stdin)
	for r := (request{}); input.Decode(&r) == nil; r = (request{}) {
		if queues[r.Client] == nil {
			queues[r.Client] = make(chan request, 1024)
			go new(client).serve(queues[r.Client])
		}
		queues[r.Client] <- r
		if r.Op == "close" {
			close(queues[r.Client])
			delete(queues, r.Client)
		}
	}
}

func (c *client) serve(queue chan request) {
	for r := range queue {
		reply := object{"id": r.ID}
		if r.Op == "send" {
			c.send(r)
		} else if err := c.handle(r, reply); err != nil {
			say(object{"id": r.ID, "error": failure(err)})
		} else {
			say(reply)
		}
	}
}

func (c *client) handle(r request, reply object) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(r.Timeout)*time.Millisecond)
	defer cancel()
	switch r.Op {
	case "ping":
	case "open":
		c.properties = r.Properties
		return c.open()
	case "assign":
		starts := map[int32]kgo.Offset{}
		for partition, start := range r.Offsets {
			if starts[partition] = kgo.NoResetOffset().AtStart(); start != nil {
				starts[partition] = kgo.NoResetOffset().At(*start)
			}
		}
		c.Close()
		return c.open(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.Topic: starts}))
	case "poll":
		reply["records"], err = c.poll(ctx)
	case "watermarks":
		low, first := c.offset(ctx, r, -2)
		high, second := c.offset(ctx, r, -1)
		reply["watermarks"], err = []any{low, high}, errors.Join(first, second)
	case "offset-for-time":
		offsets := map[int32]any{}
		offsets[r.Partition], err = c.offset(ctx, r, r.Timestamp)
		reply["offsets"] = offsets
	case "close":
		c.Close()
	default:
		return errors.ErrUnsupported
	}
	return err
}

// A run is judged by its settings, so those that this driver would not follow are refused.
func (c *client) open(options ...kgo.Opt) (err error) {
	if c.properties["enable.idempotence"] == "false" || c.properties["security.protocol"] != "" && c.properties["security.protocol"] != "PLAINTEXT" {
		return errors.New("this driver has only idempotent producers, without TLS and SASL")
	}
	if c.properties["isolation.level"] == "read_committed" {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if ms, _ := strconv.Atoi(c.properties["delivery.timeout.ms"]); ms > 0 {
		options = append(options, kgo.RecordDeliveryTimeout(time.Duration(ms)*time.Millisecond))
	}
	c.Client, err = kgo.NewClient(append(options,
		kgo.SeedBrokers(strings.Split(c.properties["bootstrap.servers"], ",")...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ProducerLinger(0),
		kgo.MetadataMinAge(100*time.Millisecond),
		kgo.FetchMaxWait(50*time.Millisecond),
	)...)
	return err
}

func (c *client) send(r request) {
	var open sync.WaitGroup
	results := make([]any, len(r.Records))
	for i, one := range r.Records {
		record := &kgo.Record{Topic: r.Topic, Partition: r.Partition, Key: []byte(one.Key), Value: []byte(one.Value)}
		if one.Header != "" {
			record.Value, record.Headers = nil, []kgo.RecordHeader{{Key: "perjury", Value: []byte(one.Header)}}
		}
		if one.Timestamp != 0 {
			record.Timestamp = time.UnixMilli(one.Timestamp)
		}
		open.Add(1)
		c.Produce(context.Background(), record, func(record *kgo.Record, err error) {
			if results[i] = record.Offset; err != nil {
				results[i] = failure(err)
			}
			open.Done()
		})
	}
	go func() {
		open.Wait()
		say(object{"id": r.ID, "results": results})
	}()
}

func (c *client) poll(ctx context.Context) ([]object, error) {
	fetches, records := c.PollFetches(ctx), []object{}
	for _, record := range fetches.Records() {
		one := object{"partition": record.Partition, "offset": record.Offset, "timestamp": record.Timestamp.UnixMilli()}
		one["key"], one["value"] = string(record.Key), string(record.Value)
		if record.Value == nil && len(record.Headers) > 0 {
			one["value"], one["header"] = nil, string(record.Headers[0].Value)
		}
		records = append(records, one)
	}
	if err := fetches.Err(); !errors.Is(err, context.DeadlineExceeded) {
		return records, err
	}
	return records, nil
}

// The offset for a timestamp, or nil if there is none. -2 stands for the start of the log, and -1 for its end.
func (c *client) offset(ctx context.Context, r request, timestamp int64) (any, error) {
	asked := kmsg.NewPtrListOffsetsRequest()
	partition := kmsg.ListOffsetsRequestTopicPartition{Partition: r.Partition, CurrentLeaderEpoch: -1, Timestamp: timestamp}
	asked.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: r.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}}}
	if c.properties["isolation.level"] == "read_committed" {
		asked.IsolationLevel = 1
	}
	answer, err := asked.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	found := answer.Topics[0].Partitions[0]
	if found.ErrorCode != 0 || found.Offset < 0 {
		return nil, kerr.ErrorForCode(found.ErrorCode)
	}
	return found.Offset, nil
}
