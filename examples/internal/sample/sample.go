// Package sample generates the records of the examples that read no input, and formats lists of such records.
// It also lets an example crash.
package sample

import (
	"fmt"
	"os"
	"strings"

	"github.com/weirstream/weir/connector/datagen"
)

// Source returns a source of the records record(0) to record(n-1), in this order. It emits rate records per second,
// and has no limit unless rate is above 0.
func Source[T any](n int, rate float64, record func(i int) T) *datagen.Sequence[T] {
	records := make([]T, n)
	for i := range records {
		records[i] = record(i)
	}
	if rate > 0 {
		return datagen.FromSlice(records, datagen.Rate(rate))
	}
	return datagen.FromSlice(records)
}

// Require prints the message and ends the program with the exit code of a wrong command line, unless ok is true.
func Require(ok bool, message string) {
	if !ok {
		fmt.Fprintln(os.Stderr, message)
		os.Exit(2)
	}
}

// List formats records as [a,b,c].
func List[T fmt.Stringer](records []T) string {
	texts := make([]string, len(records))
	for i, record := range records {
		texts[i] = record.String()
	}
	return "[" + strings.Join(texts, ",") + "]"
}
