package reprocess

import (
	"fmt"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
)

func TestPartial(t *testing.T) {
	sink := func(id string, newest, pending int64, untimed bool) sinkResults {
		return sinkResults{id: id, Published: snapshot.Published{Newest: newest, Untimed: untimed}, pending: pending}
	}
	counts, dead := sink("counts", 999, 1500, false), sink("dead", none, 1500, true)
	for name, tc := range map[string]struct {
		sinks      []sinkResults
		heldBefore int64
		want       string
	}{
		"dead letter":                {[]sinkResults{dead, counts}, none, "&{1000 [dead]}"},
		"source without event time":  {[]sinkResults{counts, sink("dead", none, none, true)}, none, "&{1000 [dead]}"},
		"sinks at several times":     {[]sinkResults{dead, counts, sink("near", 1499, 1500, false), sink("far", 1500, 1500, false)}, none, "&{1500 [dead far]}"},
		"repeating sink misses none": {[]sinkResults{counts, sink("dead", 100, 500, true)}, none, "<nil>"},
		"nothing else is published":  {[]sinkResults{dead, sink("counts", none, 1500, false)}, none, "<nil>"},
		"all else is held back":      {[]sinkResults{dead, sink("counts", none, 1500, false)}, 2000, "&{2000 [dead]}"},
		"only sink":                  {[]sinkResults{dead}, 2000, "<nil>"},
		"drained sink":               {[]sinkResults{dead, counts, {unusable: "ended"}}, none, "<nil>"},
	} {
		if got := fmt.Sprint(partial(tc.sinks, tc.heldBefore)); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}
