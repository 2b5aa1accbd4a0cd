package snapshot

import (
	"flag"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
)

var writeGolden = flag.Bool("write-golden", false, "write testdata of the current version where there is none")

// TestGoldenSnapshots opens a snapshot of every format version. The files are written once per
// version and never rewritten.
func TestGoldenSnapshots(t *testing.T) {
	for version, sample := range map[string]func(int) *Metadata{"v1": sampleMetadata, "v2": sampleMetadata2, "v3": sampleMetadata3} {
		for _, name := range []string{"none", "s2", "zstd"} {
			t.Run(version+" "+name, func(t *testing.T) {
				dir := filepath.Join("testdata", version, name)
				golden(t, file.New(dir), sample(maxInline+4))
			})
		}
	}
}

// The snapshot has the optional members that were added to version 3.
func TestGoldenOptionalMembers(t *testing.T) {
	want := func() *Metadata {
		m := sampleMetadata3(maxInline + 4)
		m.Reprocess = Reprocess{StartAt: new(int64(1)), Sources: []string{"in"}, PublishFrom: new(int64(2)), Derived: true}
		op := &m.Operators[0]
		op.StartPosition, op.JSONMembers = "earliest", map[string][]string{"total": {"Items[].Price,pointer int32"}}
		s := &op.Subtasks[0]
		s.MaxEventTime = new(int64(3))
		s.Loaded = true
		s.Expiry = &Expiry{Closed: 4, Removed: 5}
		s.Published = &Published{Newest: 6, Watermark: 7, Lag: 8, Untimed: true, Idle: true}
		return m
	}
	dir := filepath.Join("testdata", "v3", "members")
	golden(t, file.New(dir), want())
}

func TestGoldenMembersOfEventTime(t *testing.T) {
	want := func() *Metadata {
		m := sampleMetadata3(maxInline + 4)
		m.DiscardLabel = "2026-12-31"
		m.Operators[0].Subtasks[0].EventTime = &splittime.Saved{Strategy: "monotonous", Splits: []splittime.Split{{ID: "a", Watermark: 1, QuietSince: 2}}}
		return m
	}
	dir := filepath.Join("testdata", "v3", "event-time")
	golden(t, file.New(dir), want())
}

func TestGoldenMemberOfTheBackend(t *testing.T) {
	want := func() *Metadata {
		m := sampleMetadata3(maxInline + 4)
		m.Operators[0].LSM = true
		return m
	}
	dir := filepath.Join("testdata", "v3", "backend")
	golden(t, file.New(dir), want())
}

func TestGoldenOnlyEarly(t *testing.T) {
	want := func() *Metadata {
		m := sampleMetadata3(maxInline + 4)
		m.OnlyEarly = true
		return m
	}
	dir := filepath.Join("testdata", "v3", "only-early")
	golden(t, file.New(dir), want())
}

func TestGoldenRewritten(t *testing.T) {
	want := func() *Metadata {
		m := sampleMetadata3(maxInline + 4)
		last := &m.Operators[len(m.Operators)-1]
		last.Subtasks[0].Rewritten = []Rewritten{{First: 0, Last: 15, Time: 1_799_000_000_000}, {First: 16, Last: 63, Time: 1_798_900_000_000}}
		return m
	}
	dir := filepath.Join("testdata", "v3", "rewritten")
	golden(t, file.New(dir), want())
}

func golden(t *testing.T, blobs storage.Blobs, want *Metadata) {
	t.Helper()
	m, groups, err := restore(t, blobs)
	check(t, err)
	want.upgrade()
	want.Files = m.Files // sizes and checksums, checked here:
	check(t, Verify(t.Context(), blobs, "job/chk-7", m))
	if !reflect.DeepEqual(m, want) {
		t.Errorf("metadata %+v, want %+v", m, want)
	}
	equalGroups(t, groups, sample(40))
}
