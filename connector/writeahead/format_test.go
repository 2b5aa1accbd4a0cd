package writeahead

import (
	"bytes"
	"io"
	"os"
	"path"
	"slices"
	"testing"
)

func readGolden(t testing.TB, name string) []byte { return readVersion(t, "v1", name) }

func readVersion(t testing.TB, version, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(path.Join("testdata", version, name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// The files of each version hold a published checkpoint 1, and a checkpoint 2 with the numbers 2, 3, 4.
var goldenBlobs = []string{"log/lin-a1-0-1", "log/lin-a1-0-2", "published/lin-a1"}

func TestEachVersionIsPublished(t *testing.T) {
	for _, version := range []string{"v1", "v2"} {
		t.Run(version, func(t *testing.T) { testPublished(t, version) })
	}
}

func testPublished(t *testing.T, version string) {
	j := newJob(t)
	j.attempt, j.checkpoint = 1, 2
	for _, name := range goldenBlobs {
		j.check(j.blobs.Put(t.Context(), name, func(w io.Writer) error {
			_, err := w.Write(readVersion(t, version, name))
			return err
		}))
	}
	held, err := committableCodec{}.Decode(readVersion(t, version, "committable"))
	j.check(err)
	wantFatal(t, j.start().commit([]Committable{held}), "gone backwards from 1000001 to 0")
	j.db.markers[testKey] = 1_000_001
	j.check(j.start().commit([]Committable{held}))
	j.wantRows(2, 3, 4)
	if !slices.Equal(j.db.times, []int64{2, 3, 4}) || j.db.markers[testKey] != 2_000_002 {
		t.Errorf("event times %v, markers %v", j.db.times, j.db.markers)
	}
}

func TestVersion2IsWritten(t *testing.T) {
	j := newJob(t, SegmentBytes(twoRecords))
	a := j.start()
	j.check(a.commit(a.barrier(1)))
	committable, err := committableCodec{}.Append(nil, a.barrier(2, 3, 4)[0])
	j.check(err)
	written := map[string][]byte{"committable": committable}
	for _, name := range goldenBlobs {
		written[name], err = j.blobs.Get(t.Context(), name)
		j.check(err)
	}
	for name, data := range written {
		if want := readVersion(t, "v2", name); !bytes.Equal(data, want) {
			t.Errorf("%s is %q, want %q", name, data, want)
		}
	}
}

func FuzzDecodeCommittable(f *testing.F) {
	f.Add(readGolden(f, "committable"))
	f.Add([]byte(`{"checkpoint":-1,"segments":[{}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := committableCodec{}.Decode(data)
		if err != nil {
			return
		}
		log := groupByCheckpoint([]Committable{c})[0]
		if n := len(log.segments); n == 0 || log.published(markerAt(c.stored.Checkpoint, n)) != n || log.published(0) != 0 {
			t.Errorf("the markers do not cover %s", data)
		}
	})
}

func FuzzDecodePublished(f *testing.F) {
	f.Add(readGolden(f, "published/lin-a1"))
	f.Add([]byte(`{"version":2}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, err := decodePublished(data); err == nil && (r.Version != 1 || r.Marker < markerAt(r.Checkpoint, 0)) {
			t.Errorf("accepted %+v", r)
		}
	})
}
