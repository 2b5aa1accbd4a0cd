package recovery

import (
	"maps"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/storage"
)

func TestPreviewPredictsTheChoiceAndWritesNothing(t *testing.T) {
	j := newLossJob(t)
	j.publish(1, nil)
	j.publish(2, nil)
	before := contents(t, j.blobs)
	for _, c := range []struct {
		o    StartOptions
		want int64
	}{
		{StartOptions{}, 2},
		{StartOptions{RestorePath: "memory:/job/chk-1", Rewind: true}, 1},
		{StartOptions{RestorePath: "memory:/job/chk-9"}, 0},
		{StartOptions{Fresh: true}, 0},
	} {
		c.o.Job, c.o.Blobs = "job", j.blobs
		c.o.OpenPath = func(p string) (storage.Blobs, string, error) {
			return j.blobs, strings.TrimPrefix(p, "memory:/"), nil
		}
		var got int64
		if m := Preview(t.Context(), c.o); m != nil {
			got = m.ID
		}
		if got != c.want {
			t.Errorf("-s %q, --fresh=%t: snapshot %d, want %d", c.o.RestorePath, c.o.Fresh, got, c.want)
		}
	}
	if !maps.Equal(contents(t, j.blobs), before) {
		t.Error("Preview has changed the job's directory")
	}
}
