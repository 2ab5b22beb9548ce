//go:build !old

package main

import (
	"context"
	"errors"
	"time"

	. "driver/protocol"
	"github.com/IBM/sarama"
)

var supports = []string{"transactions", "groups", "pause"}

type membership struct {
	group   sarama.ConsumerGroup
	session sarama.ConsumerGroupSession
	topic   string
}

func (c *client) configure(k *sarama.Config) {
	k.Version, k.Metadata.AllowAutoTopicCreation = sarama.V2_8_0_0, false
	k.Producer.Transaction.ID, k.Producer.Transaction.Timeout = c.p["transactional.id"], c.p.Ms("transaction.timeout.ms", 60000)
	k.Consumer.Offsets.AutoCommit.Enable, k.Consumer.Offsets.Initial = false, sarama.OffsetOldest
	group := &k.Consumer.Group
	group.Session.Timeout, group.Heartbeat.Interval = c.p.Ms("session.timeout.ms", 6000), c.p.Ms("heartbeat.interval.ms", 500)
	group.Rebalance.Timeout, group.Rebalance.Retry.Backoff = c.p.Ms("max.poll.interval.ms", 6000), k.Consumer.Retry.Backoff
}

func (c *client) isFatal() bool {
	return c.producer != nil && c.producer.TxnStatus()&sarama.ProducerTxnFlagFatalError != 0
}

func (c *client) leave() {
	if c.group != nil {
		c.group.Close()
	}
}

func (c *client) coordinate(r Request, reply Object) (err error) {
	switch r.Op {
	case "init-transactions":
		return c.startProducer()
	case "begin-transaction":
		return c.producer.BeginTxn()
	case "commit-transaction":
		return c.producer.CommitTxn()
	case "abort-transaction":
		return c.producer.AbortTxn()
	case "send-offsets":
		var all []*sarama.PartitionOffsetMetadata
		for partition, at := range r.Offsets {
			all = append(all, &sarama.PartitionOffsetMetadata{Partition: partition, Offset: *at, LeaderEpoch: -1})
		}
		return c.producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{r.Topic: all}, r.Group)
	case "subscribe":
		c.topic = r.Topic
		if c.group, err = sarama.NewConsumerGroupFromClient(c.p["group.id"], c.base); err == nil {
			go func() {
				for !errors.Is(c.group.Consume(context.Background(), []string{r.Topic}, c), sarama.ErrClosedConsumerGroup) {
					time.Sleep(50 * time.Millisecond)
				}
			}()
		}
	case "pause":
		c.group.Pause(map[string][]int32{r.Topic: r.Partitions})
	case "resume":
		c.group.Resume(map[string][]int32{r.Topic: r.Partitions})
	case "commit":
		return c.inbox.Commit(func() error { return c.commit(r) })
	case "committed":
		if c.group == nil {
			return c.stableOffsets(r, reply)
		}
		offsets, err := c.nextOffsets(r.Topic, r.Partitions)
		reply["offsets"] = offsets
		return err
	default:
		return errors.ErrUnsupported
	}
	return err
}

func (c *client) Setup(session sarama.ConsumerGroupSession) error {
	c.session = session
	c.inbox.Rebalance("assigned", session.Claims()[c.topic], session.MemberID(), session.GenerationID())
	return nil
}

func (c *client) Cleanup(session sarama.ConsumerGroupSession) error {
	c.inbox.Rebalance("revoked", session.Claims()[c.topic], session.MemberID(), session.GenerationID())
	return nil
}

func (c *client) ConsumeClaim(_ sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	receive(claim.Messages(), c.inbox)
	return nil
}

// A session's Commit does not tell its outcome, so the commit has succeeded only if a new owner would start at its offsets.
func (c *client) commit(r Request) error {
	var partitions []int32
	for partition, at := range r.Offsets {
		partitions = append(partitions, partition)
		c.session.MarkOffset(r.Topic, partition, *at, "")
	}
	c.session.Commit()
	stored, err := c.nextOffsets(r.Topic, partitions)
	for partition, at := range r.Offsets {
		if err == nil && stored[partition] != *at {
			err = errors.New("the coordinator has another offset after the commit")
		}
	}
	return err
}

// nextOffsets asks an offset manager where a new owner of these partitions would start.
func (c *client) nextOffsets(topic string, partitions []int32) (map[int32]any, error) {
	manager, err := sarama.NewOffsetManagerFromClient(c.p["group.id"], c.base)
	if err != nil {
		return nil, err
	}
	defer manager.Close()
	offsets := map[int32]any{}
	for _, partition := range partitions {
		own, err := manager.ManagePartition(topic, partition)
		if err != nil {
			return nil, err
		}
		next, _ := own.NextOffset()
		offsets[partition] = OrNull(next)
	}
	return offsets, nil
}

// An offset manager does not wait for transactions that commit offsets, so a transactional processor has to ask the coordinator itself.
func (c *client) stableOffsets(r Request, reply Object) error {
	coordinator, err := c.base.Coordinator(c.p["group.id"])
	if err != nil {
		return err
	}
	if err = c.fetchStable(coordinator, r, reply); err != nil {
		if !errors.As(err, new(sarama.KError)) {
			coordinator.Close()
		}
		c.base.RefreshCoordinator(c.p["group.id"])
	}
	return err
}

func (c *client) fetchStable(coordinator *sarama.Broker, r Request, reply Object) error {
	asked, offsets := &sarama.OffsetFetchRequest{Version: 7, ConsumerGroup: c.p["group.id"], RequireStable: true}, map[int32]any{}
	for _, partition := range r.Partitions {
		asked.AddPartition(r.Topic, partition)
	}
	answer, err := coordinator.FetchOffset(asked)
	if err != nil {
		return err
	} else if answer.Err != sarama.ErrNoError {
		return answer.Err
	}
	for partition, block := range answer.Blocks[r.Topic] {
		if offsets[partition] = OrNull(block.Offset); block.Err != sarama.ErrNoError {
			return block.Err
		}
	}
	reply["offsets"] = offsets
	return nil
}
