package main

import (
	"fmt"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// places returns the strings that the jobs with structs store. An event's place is places[Val&63].
func places() (all *[64]string) {
	all = new([64]string)
	for i := range all {
		all[i] = fmt.Sprintf("merchant-%d", i)
	}
	return all
}

// Profile is the state of the job profile.
type Profile struct {
	Last   string
	Count  int64
	Recent []int64
}

// profiler keeps each key's last place, its count and its last 10 values.
type profiler struct {
	profile state.Value[Profile]
	places  *[64]string
}

func newProfiler(r *state.Registry) *profiler {
	return &profiler{state.ValueIn[Profile](r, "profile"), places()}
}

func (f *profiler) Process(ctx *stream.Ctx[int64, int64], e Event) error {
	p, err := f.profile.Get()
	if err != nil {
		return err
	}
	if len(p.Recent) == 10 {
		p.Recent = p.Recent[:copy(p.Recent, p.Recent[1:])]
	}
	p.Last = f.places[e.Val&63]
	p.Count = p.Count + 1
	p.Recent = append(p.Recent, e.Val)
	if p.Count&1023 == 0 {
		ctx.Emit(p.Count)
	}
	return f.profile.Set(p)
}

// Item is a list element of the job history.
type Item struct {
	Place   string
	TS, Val int64
}

// history collects 20 items per key and then emits the sum of their values.
type history struct {
	items  state.List[Item]
	n      state.Value[int64]
	places *[64]string
}

func newHistory(r *state.Registry) *history {
	return &history{state.ListIn[Item](r, "items"), state.ValueIn[int64](r, "n"), places()}
}

func (f *history) Process(ctx *stream.Ctx[int64, int64], e Event) error {
	if err := f.items.Add(Item{f.places[e.Val&63], e.TS, e.Val}); err != nil {
		return err
	}
	n, err := f.n.Get()
	if err != nil {
		return err
	}
	n++
	if n < 20 {
		return f.n.Set(n)
	}
	var sum int64
	for item := range f.items.All() {
		sum += item.Val
	}
	if err := f.items.Err(); err != nil {
		return err
	}
	ctx.Emit(sum)
	if err := f.items.Clear(); err != nil {
		return err
	}
	return f.n.Set(0)
}

// bigMap counts the events of each Key in the map of one of eight stream keys.
type bigMap struct{ counts state.Map[int64, int64] }

func newBigMap(r *state.Registry) *bigMap { return &bigMap{state.MapIn[int64, int64](r, "counts")} }

func (f *bigMap) Process(_ *stream.Ctx[int64, int64], e Event) error {
	n, _, err := f.counts.Get(e.Key)
	if err != nil {
		return err
	}
	return f.counts.Put(e.Key, n+1)
}
