//go:build long

package eventtime

import (
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/stream"
)

// The tests share these streams, because each further record type compiles the generic API again.
type (
	numbers = stream.Stream[int64]
	events  = stream.Stream[event]
	texts   = stream.Stream[string]
)

// event is the record of the tests of times to live. At is the event time in milliseconds. Only a stateProbe reads Do.
type event struct {
	Key   string
	At, N int64
	Do    probeAction
}

func (e event) key() string     { return e.Key }
func (e event) number() int64   { return e.N }
func (e event) time() time.Time { return time.UnixMilli(e.At) }

// pass lets virtual time pass.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// span returns the records from from until before to.
func span(from, to int64) (records []int64) {
	for n := from; n < to; n++ {
		records = append(records, n)
	}
	return records
}

func below(n int) []int64 { return span(0, int64(n)) }
