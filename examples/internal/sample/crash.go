package sample

import (
	"fmt"
	"os"
	"sync/atomic"
)

// CrashAt returns a function for stream.Map that passes records on, and ends the process with the exit code 3 at the
// nth record. As after kill -9, nothing is flushed or closed. If n is 0, the process does not crash.
func CrashAt(n uint64) func(string) string {
	var seen atomic.Uint64
	return func(record string) string {
		if seen.Add(1) == n {
			fmt.Fprintf(os.Stderr, "crashing at record %d; run the command without --crash-at to resume\n", n)
			os.Exit(3)
		}
		return record
	}
}
