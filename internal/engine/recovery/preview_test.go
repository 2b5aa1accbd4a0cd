package recovery

import (
	"maps"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/expect"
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
		outlook, err := Preview(t.Context(), c.o)
		expect.NoError(t, err)
		var got int64
		if outlook.Snapshot != nil {
			got = outlook.Snapshot.ID
		}
		if refused := got == 0 && !c.o.Fresh; refused != (outlook.Refusal != nil) {
			t.Errorf("-s %q: the refusal is %v", c.o.RestorePath, outlook.Refusal)
		}
		if got != c.want {
			t.Errorf("-s %q, --fresh=%t: snapshot %d, want %d", c.o.RestorePath, c.o.Fresh, got, c.want)
		}
	}
	if !maps.Equal(contents(t, j.blobs), before) {
		t.Error("Preview has changed the job's directory")
	}
}

func TestPreviewRefusesANewerCheckpointButNoCorruptOne(t *testing.T) {
	j := newLossJob(t)
	j.publish(1, nil, "1.0")
	j.publish(2, nil, "2.0")
	preview := func() *Outlook {
		t.Helper()
		outlook, err := Preview(t.Context(), StartOptions{Job: "job", Blobs: j.blobs, ExactlyOnceSinks: true})
		expect.NoError(t, err)
		return outlook
	}
	rewriteBlob(t, j.blobs, "job/chk-2/_metadata", ofNewerVersion)
	expect.Newer(t, preview().Refusal, "job/chk-2")
	if preview().Provisional {
		t.Error("the refusal is provisional, although all checkpoints of an attempt have the same writer")
	}

	rewriteBlob(t, j.blobs, "job/chk-2/_metadata", func(data []byte) []byte { return data[:1] })
	outlook := preview()
	if outlook.Refusal != nil || outlook.Snapshot.ID != 1 || outlook.NewestID != 2 || !outlook.Checkpointed {
		t.Errorf("got %+v, want the metadata of checkpoint 1 and no refusal", outlook)
	}
}
