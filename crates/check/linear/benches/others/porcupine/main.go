// Decides one history with Porcupine and prints the answer and the seconds. The argument is a file with one operation a line:
// client, key, time of the invocation and of the return (-1: none), what was done, and two numbers.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// The fastest of this many tries counts, unless one takes long.
const tries = 3

type call struct {
	key  int
	name string
	a, b int
}

// A history by key.
func split(history []porcupine.Operation) [][]porcupine.Operation {
	byKey := map[int][]porcupine.Operation{}
	for _, op := range history {
		key := op.Input.(call).key
		byKey[key] = append(byKey[key], op)
	}
	var parts [][]porcupine.Operation
	for _, part := range byKey {
		parts = append(parts, part)
	}
	return parts
}

var register = porcupine.Model{
	Partition: split,
	Init:      func() any { return 0 },
	Step: func(state, input, _ any) (bool, any) {
		switch c := input.(call); c.name {
		case "read":
			return state == c.a, state
		case "write":
			return true, c.a
		case "set":
			return state == c.a, c.b
		default:
			return state != c.a, state
		}
	},
	Hash: func(state any) uint64 { return uint64(state.(int)) },
}

var queue = porcupine.Model{
	Init: func() any { return []int(nil) },
	Step: func(state, input, _ any) (bool, any) {
		values, c := state.([]int), input.(call)
		if c.name == "enqueue" {
			return true, append(slices.Clip(values), c.a)
		}
		if len(values) == 0 {
			return c.a == 0, state
		}
		return values[0] == c.a, values[1:]
	},
	Equal: func(a, b any) bool { return slices.Equal(a.([]int), b.([]int)) },
	Hash: func(state any) uint64 {
		hash := uint64(14695981039346656037)
		for _, value := range state.([]int) {
			hash = (hash ^ uint64(value)) * 1099511628211
		}
		return hash
	},
}

func read(path string) (porcupine.Model, []porcupine.Operation, error) {
	model := register
	file, err := os.Open(path)
	if err != nil {
		return model, nil, err
	}
	defer file.Close()
	lines := bufio.NewReader(file)
	var history []porcupine.Operation
	for {
		var op porcupine.Operation
		var c call
		_, err := fmt.Fscanln(lines, &op.ClientId, &c.key, &op.Call, &op.Return, &c.name, &c.a, &c.b)
		if errors.Is(err, io.EOF) {
			return model, history, nil
		}
		if err != nil {
			return model, nil, err
		}
		if op.Return < 0 {
			op.Return = math.MaxInt64
		}
		if strings.HasSuffix(c.name, "queue") {
			model = queue
		}
		op.Input = c
		history = append(history, op)
	}
}

func main() {
	model, history, err := read(os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	best, ok := math.MaxFloat64, false
	for try := 0; try < tries; try++ {
		began := time.Now()
		ok = porcupine.CheckOperations(model, history)
		best = min(best, time.Since(began).Seconds())
		if best > 0.3 {
			break
		}
	}
	answer := map[bool]string{true: "ok", false: "illegal"}[ok]
	fmt.Println(answer, best)
}
