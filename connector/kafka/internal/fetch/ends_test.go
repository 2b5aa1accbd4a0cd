package fetch

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOnlyAnUnthrottledSessionConfirmsAnOmittedEnd(t *testing.T) {
	var d Direct
	d.ends.reset()
	for i, step := range []struct {
		epoch  int32
		answer answer
		want   time.Time
	}{
		{0, answer{sessionID: 1, batches: []*Batches{{Topic: "t"}}}, time.Unix(0, 0)},
		{1, answer{sessionID: 1}, time.Unix(1, 0)},
		{2, answer{sessionID: 1, throttled: true}, time.Unix(1, 0)},
		{3, answer{}, time.Time{}},
		{0, answer{sessionID: 2}, time.Time{}},
		{1, answer{sessionID: 2}, time.Time{}},
	} {
		step.answer.request = &request{at: time.Unix(int64(i), 0), fetch: &kmsg.FetchRequest{SessionEpoch: step.epoch}, from: map[partition]int64{{"t", 0}: 0}}
		d.ends.note(step.answer)
		if got := d.LastEnd("t", 0).At; !got.Equal(step.want) {
			t.Errorf("after answer %d the end is from %v, want %v", i, got, step.want)
		}
	}
}
