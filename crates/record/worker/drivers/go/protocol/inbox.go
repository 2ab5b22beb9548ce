package protocol

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

var errRebalanced = errors.New("the group has rebalanced since the last poll")

// A Record is one that a consumer has received. A tombstone has a Header instead of a Value.
type Record struct {
	Partition          int32
	Offset             int64
	Time               time.Time
	Key, Value, Header []byte
}

// An Inbox keeps what a library hands over in the background until the next poll.
type Inbox struct {
	lock       sync.Mutex
	records    []Object
	events     []Object
	err        error
	member     string
	generation any
	news       chan bool
}

func NewInbox() *Inbox { return &Inbox{news: make(chan bool, 1)} }

func (in *Inbox) change(change func()) {
	in.lock.Lock()
	defer in.lock.Unlock()
	change()
	select {
	case in.news <- true:
	default:
	}
}

func (in *Inbox) Add(r Record) {
	one := Object{"partition": r.Partition, "offset": r.Offset, "timestamp": r.Time.UnixMilli(), "key": string(r.Key), "value": string(r.Value)}
	if len(r.Value) == 0 && r.Header != nil {
		one["value"], one["header"] = nil, string(r.Header)
	}
	in.change(func() { in.records = append(in.records, one) })
}

// Fail ends the consumer once its records are polled.
func (in *Inbox) Fail(err error) { in.change(func() { in.err = err }) }

// Rebalance notes an event, and drops the records of its partitions that nobody has polled: their next owner reads them.
func (in *Inbox) Rebalance(kind string, partitions []int32, member string, generation int32) {
	in.change(func() {
		if generation > 0 {
			in.member, in.generation = member, generation
		}
		in.records = slices.DeleteFunc(in.records, func(one Object) bool { return slices.Contains(partitions, one["partition"].(int32)) })
		in.events = append(in.events, Object{"type": kind, "partitions": append([]int32{}, partitions...), "generation": in.generation})
	})
}

// Commit holds rebalances back during a commit, and refuses one whose offsets are those of an earlier assignment.
func (in *Inbox) Commit(commit func() error) error {
	in.lock.Lock()
	defer in.lock.Unlock()
	if len(in.events) > 0 {
		return errRebalanced
	}
	return commit()
}

func (in *Inbox) Poll(ctx context.Context, reply Object) error {
	select {
	case <-in.news:
	case <-ctx.Done():
	}
	in.lock.Lock()
	defer in.lock.Unlock()
	if len(in.records) == 0 && in.err != nil {
		return in.err
	}
	reply["records"], reply["events"] = append([]Object{}, in.records...), append([]Object{}, in.events...)
	reply["member"], reply["generation"] = in.member, in.generation
	in.records, in.events = nil, nil
	return nil
}
