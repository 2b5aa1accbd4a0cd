//go:build long

package reports

import (
	"errors"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// event is the record of the tests of reasons and warnings. N is its amount, and At its event time in seconds.
type event struct {
	Key   string
	N, At int64
}

type (
	events      = stream.Stream[event]
	keyedEvents = stream.Keyed[string, event]
)

func keyOf(e event) string     { return e.Key }
func amount(e event) int64     { return e.N }
func timeOf(e event) time.Time { return time.Unix(e.At, 0) }

func inOrder() watermark.Strategy[event] { return watermark.Monotonous(timeOf) }
func byKey(s events) keyedEvents         { return stream.KeyBy(s, keyOf) }

// errBad is the error of a user function that rejects a record.
var errBad = errors.New("bad number")

func discard[T any](s stream.Stream[T], id string) { stream.To(s, id, connector.Discard[T]()) }
