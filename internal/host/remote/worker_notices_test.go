package remote

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/eventtime/inputtime"
)

func FuzzNotices(f *testing.F) {
	seed := appendNotices(nil, []inputtime.Notice{{Origin: 1, Subtask: 2, Seq: 3, Event: inputtime.Woke, Millis: -5}})
	f.Add(seed)
	f.Add(seed[:9])
	f.Fuzz(func(t *testing.T, payload []byte) {
		first, err := parseNotices(payload)
		if err != nil {
			return
		}
		second, err := parseNotices(appendNotices(nil, *first))
		if err != nil || !slices.Equal(*first, *second) {
			t.Errorf("%v has become %v; %v", *first, *second, err)
		}
	})
}
