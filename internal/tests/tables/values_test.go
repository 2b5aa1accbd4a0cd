//go:build long

package tables

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

// listing is an aggregator that shows the rows of a group in the order in which it receives them.
type listing struct{}

func (listing) Init(*[]byte)                      {}
func (listing) Kind() string                      { return "listing" }
func (listing) Result(acc *[]byte) (string, bool) { return string(*acc), true }

func (listing) Add(acc *[]byte, s shaped) error {
	*acc = append(*acc, show(s)...)
	return nil
}

func (listing) Merge(acc, other *[]byte) error {
	*acc = append(*acc, *other...)
	return nil
}

// related returns a with b, if there is one, as its related row.
func related(a shaped, b *shaped) shaped {
	a.Related = nil
	if b != nil {
		a.Related = []shaped{*b}
	}
	return a
}

func inUTC(k instantKey) instantKey { return instantKey{k.At.UTC(), k.Meter} }

// shapedResults returns the rows that the job of TestValuesComeOutAsTheyWentIn must have.
func shapedResults(model map[instantKey]shaped) (joined map[instantKey]string, days map[time.Time]string) {
	joined, days = map[instantKey]string{}, map[time.Time]string{}
	for _, key := range slices.SortedFunc(maps.Keys(model), func(a, b instantKey) int { return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Meter, b.Meter)) }) {
		row := model[key]
		withParent := related(row, nil)
		if parent, ok := model[inUTC(row.Parent)]; ok {
			withParent = related(row, &parent)
		}
		joined[key] = show(related(row, &withParent))
		days[row.Day.UTC()] += show(row)
	}
	return joined, days
}

// Each round changes only some rows, so that the results also depend on rows that were restored.
func TestValuesComeOutAsTheyWentIn(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			var mu sync.Mutex
			r := rand.New(rand.NewPCG(seed, 2))
			model := map[instantKey]shaped{}
			changed := map[instantKey]string{}
			source, sink := streamtest.NewSource[shaped](t), collect.New[table.Upsert[instantKey, shaped]]()
			rowView, dayView := table.NewView[instantKey, shaped](), table.NewView[time.Time, string]()
			job := streamtest.Start(t, func(j *stream.Job) stream.Stream[shaped] {
				j.MaxParallelism(4)
				in := source.Stream(j, "in")
				rows := table.Latest(stream.KeyBy(in, func(s shaped) instantKey { return s.Key }), "rows")
				withParents := table.LeftJoinOn(rows, rows, "parents", func(s shaped) (instantKey, bool) { return s.Parent, true }, related)
				joined := table.LeftJoin(rows, withParents, "joined", related)
				table.Serve(table.GroupBy(rows, "days", func(s shaped) time.Time { return s.Day }, listing{}), "day-view", dayView)
				table.Serve(joined, "row-view", rowView)
				table.To(joined, "out", sink)
				stream.To(stream.Filter(table.Changes(joined, "changes"), func(c table.Change[instantKey, shaped]) bool {
					mu.Lock()
					defer mu.Unlock()
					if old, had := changed[c.Key]; had != (c.Old != nil) || had && show(*c.Old) != old {
						t.Errorf("the old row of %v is\n%s\nwant\n%s", c.Key, show(c.Old), old)
					}
					changed[c.Key] = show(*c.New)
					return false
				}), "end", connector.Discard[table.Change[instantKey, shaped]]())
				return in
			}, streamtest.Parallelism(2), streamtest.Backend(backends[seed%2]))
			job.SetTimeout(5 * time.Minute)

			for round := range 4 {
				const changes = 12
				for range changes {
					row := randomShaped(r)
					model[inUTC(row.Key)] = row
					source.Push(row)
				}
				job.Next(changes)
				job.Checkpoint()
				job.Stop()
				job.Restore(streamtest.Parallelism(1+r.IntN(3)), streamtest.Backend(backends[(int(seed)+round/2+round)%2]))
				job.Checkpoint()

				joined, days := shapedResults(model)
				for key, want := range joined {
					got, _, err := rowView.Get(t.Context(), instantKey{key.At.In(zones[1]), key.Meter})
					expect.NoError(t, err)
					if show(got) != want {
						t.Fatalf("the view has\n%s\nwant\n%s", show(got), want)
					}
				}
				for day, want := range days {
					got, _, err := dayView.Get(t.Context(), day.In(zones[2]))
					expect.NoError(t, err)
					if got != want {
						t.Fatalf("the group %v has\n%s\nwant\n%s", day, got, want)
					}
				}
			}
			source.End()
			job.Wait()
			written := map[instantKey]string{}
			for _, u := range sink.Values() {
				written[u.Key] = show(*u.Value)
			}
			if want, _ := shapedResults(model); !maps.Equal(written, want) || !maps.Equal(changed, want) {
				t.Errorf("the sink has\n%v\nthe changes give\n%v\nwant\n%v", written, changed, want)
			}
		})
	}
}
