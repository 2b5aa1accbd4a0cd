//go:build long

package tables

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/goldenjob"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// visit is a visit at a time, in the period that begins at Since.
type visit struct{ Since, At time.Time }

// visitCounter emits the key and the counts of all its visits, in the order of the map.
type visitCounter struct{ counts state.Map[time.Time, int64] }

func (f *visitCounter) Process(c *stream.Ctx[time.Time, string], v visit) error {
	n, _, err := f.counts.Get(v.At)
	if err == nil {
		err = f.counts.Put(v.At, n+1)
	}
	line := show(c.Key())
	for at, n := range f.counts.All() {
		line += " " + show(at) + "=" + show(n)
	}
	c.Emit(line)
	return err
}

// The zero time in another zone must not count as an unstable key where records can be set aside.
func TestGoldenTimeKeys(t *testing.T) {
	const dir = "testdata/time-keys-v1"
	year := func(y int) time.Time { return time.Date(y, 1, 1, 0, 0, 0, 0, time.UTC) }
	failures := stream.NewTag[stream.Failure[visit]]("failures")
	goldenjob.Resume(t, dir, func(j *stream.Job, gate *jobtest.Gate) stream.Stream[string] {
		var script []jobtest.Item[visit]
		for i, zone := range zones {
			for _, at := range []int{10000, -43, 2026}[i:] {
				script = append(script, jobtest.R(visit{year(1).In(zone), year(at).In(zone)}, 0), jobtest.R(visit{year(10000).In(zone), year(at)}, 0))
			}
			if i == 0 {
				script = append(script, jobtest.Hold[visit](gate))
			}
		}
		lines := stream.Process(stream.KeyBy(jobtest.Script(j, "in", script...), func(v visit) time.Time { return v.Since }), "visits",
			func(r *state.Registry) *visitCounter {
				return &visitCounter{state.MapIn[time.Time, int64](r, "counts")}
			}, stream.FailuresTo(failures))
		stream.To(stream.SideOutput(lines, failures), "failures", connector.Discard[stream.Failure[visit]]())
		return lines
	})

	for _, backend := range []string{"heap", "lsm"} {
		s, err := savepoint.Open(t.Context(), golden.Copy(t, dir+"/"+backend, nil))
		expect.NoError(t, err)
		var got []string
		for e, err := range s.EntriesOf(t.Context(), "visits", "counts", "9999-12-31T19:00:00-05:00") {
			expect.NoError(t, err)
			got = append(got, show(e.Key)+" "+show(e.MapKey))
		}
		slices.Sort(got)
		if want := []string{show(year(10000)) + " " + show(year(-43)), show(year(10000)) + " " + show(year(10000)), show(year(10000)) + " " + show(year(2026))}; !slices.Equal(got, want) {
			t.Errorf("%s has the entries %q", backend, got)
		}
	}
}
