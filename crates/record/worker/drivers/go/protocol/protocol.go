// Package protocol has what Perjury's drivers for Go libraries share: the lines, and the order of requests.
package protocol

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
)

type Object = map[string]any

type Request struct {
	ID, Client, Timestamp  int64
	Timeout                int64 `json:"timeout_ms"`
	Op, Kind, Topic, Group string
	Partition              int32
	Partitions             []int32
	Properties             Properties
	Offsets                map[int32]*int64
	Records                []struct {
		Key, Value, Header string
		Timestamp          int64
	}
}

// Properties have the names of Java's client.
type Properties map[string]string

func (p Properties) Number(name string, otherwise int) int {
	if number, err := strconv.Atoi(p[name]); err == nil {
		return number
	}
	return otherwise
}

func (p Properties) Ms(name string, otherwise int) time.Duration {
	return time.Duration(p.Number(name, otherwise)) * time.Millisecond
}

func (p Properties) Brokers() []string    { return strings.Split(p["bootstrap.servers"], ",") }
func (p Properties) ReadsCommitted() bool { return p["isolation.level"] == "read_committed" }

// A Client is one producer or consumer.
type Client interface {
	// Handle serves any request but a send.
	Handle(ctx context.Context, r Request, reply Object) error
	// Send enqueues records. Each channel gets its record's offset or error.
	Send(ctx context.Context, r Request, results []chan any) error
	Failure(err error) Object
}

var output sync.Mutex

func say(line Object) {
	output.Lock()
	defer output.Unlock()
	json.NewEncoder(os.Stdout).Encode(line)
}

// Serve greets with the version of the module that has the greeting's name, and answers requests until the input ends.
func Serve(greeting Object, open func() Client) {
	build, _ := debug.ReadBuildInfo()
	for _, module := range build.Deps {
		if strings.HasSuffix(module.Path, "/"+greeting["name"].(string)) {
			greeting["protocol"], greeting["version"] = 1, strings.TrimPrefix(module.Version, "v")
		}
	}
	supports, _ := greeting["supports"].([]string)
	greeting["supports"] = append(supports, "stack")
	say(greeting)
	queues, input := map[int64]chan Request{}, json.NewDecoder(os.Stdin)
	for r := (Request{}); input.Decode(&r) == nil; r = (Request{}) {
		if queues[r.Client] == nil {
			queue, client := make(chan Request, 1024), open()
			queues[r.Client] = queue
			go func() {
				for r := range queue {
					answer(client, r)
				}
			}()
		}
		queues[r.Client] <- r
		if r.Op == "close" {
			close(queues[r.Client])
			delete(queues, r.Client)
		}
	}
}

func answer(client Client, r Request) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(r.Timeout)*time.Millisecond)
	defer cancel()
	var err error
	reply := Object{"id": r.ID}
	switch security := r.Properties["security.protocol"]; {
	case security != "" && !strings.EqualFold(security, "PLAINTEXT") || r.Properties["enable.auto.commit"] == "true":
		err = errors.New("this driver has no TLS, SASL or automatic commits")
	case r.Op == "send":
		results := make([]chan any, len(r.Records))
		for i := range results {
			results[i] = make(chan any, 4)
		}
		if err = client.Send(ctx, r, results); err == nil {
			go collect(client, r.ID, results)
			return
		}
	case r.Op == "stack":
		reply["stack"] = stack()
	case r.Op != "ping":
		err = client.Handle(ctx, r, reply)
	}
	if err != nil {
		failure := client.Failure(err)
		failure["unsent"] = err == errRebalanced
		reply = Object{"id": r.ID, "error": failure}
	}
	say(reply)
}

func collect(client Client, id int64, results []chan any) {
	all := make([]any, len(results))
	for i := range all {
		all[i] = <-results[i]
		if err, failed := all[i].(error); failed {
			all[i] = client.Failure(err)
		}
	}
	say(Object{"id": id, "results": all})
}

// OrNull makes null of Kafka's -1.
func OrNull(offset int64) any {
	if offset < 0 {
		return nil
	}
	return offset
}
