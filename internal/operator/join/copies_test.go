//go:build long

package join_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestEachCallOfAnIntervalJoinGetsItsOwnRecords(t *testing.T) {
	key := func([]byte) int64 { return 1 }
	for arrivesLast := range 2 {
		h := streamtest.NewConnected(t, func(a, b stream.Stream[[]byte]) stream.Stream[string] {
			return stream.IntervalJoin(stream.Connect(stream.KeyBy(a, key), stream.KeyBy(b, key)), "join", 0, 0, func(a, b []byte) string {
				s := fmt.Sprint(a[0] + b[0])
				a[0], b[0] = 100, 100
				return s
			})
		})
		push := []func(time.Time, ...[]byte){h.PushAt, h.PushSecondAt}
		push[1-arrivesLast](at(1), []byte{7}, []byte{8}, []byte{9})
		push[arrivesLast](at(1), []byte{10}, []byte{20})
		h.Expect("17", "18", "19", "27", "28", "29")
	}
}
