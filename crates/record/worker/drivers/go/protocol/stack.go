package protocol

import (
	"fmt"
	"path"
	"runtime"
	"sort"
	"strings"
)

// stack has one line for each different stack of a goroutine: its innermost frames in the library, whose files have a version in their paths.
func stack() []string {
	records := make([]runtime.StackRecord, 2*runtime.NumGoroutine()+64)
	count, _ := runtime.GoroutineProfile(records)
	counts := map[string]int{}
	for _, record := range records[:min(count, len(records))] {
		var own []string
		frames := runtime.CallersFrames(record.Stack())
		for more := true; more && len(own) < 3; {
			var frame runtime.Frame
			frame, more = frames.Next()
			if strings.Contains(frame.File, "@v") && !strings.Contains(frame.File, "golang.org/toolchain") {
				own = append(own, fmt.Sprintf("%s (%s:%d)", path.Base(frame.Function), path.Base(frame.File), frame.Line))
			}
		}
		if len(own) > 0 {
			counts[strings.Join(own, " < ")]++
		}
	}
	lines := []string{}
	for text, count := range counts {
		lines = append(lines, fmt.Sprintf("%d x %s", count, text))
	}
	sort.Strings(lines)
	return lines
}
