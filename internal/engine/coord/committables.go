package coord

import (
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// committablePool holds this attempt's committables that are not known to be committed. Every
// snapshot lists them until they are. That includes the committables of a failed checkpoint,
// because the job does not roll back when a checkpoint fails.
type committablePool struct {
	sinks map[string]*unconfirmed
}

// unconfirmed holds the committables of one sink, ordered by checkpoint and subtask.
type unconfirmed struct {
	format *codec.Format
	list   []entry
}

type entry struct {
	snapshot.Committable
	// sent is true once the committable was passed to the committer.
	sent bool
}

func newCommittablePool() *committablePool { return &committablePool{sinks: map[string]*unconfirmed{}} }

func (p *committablePool) sink(op string) *unconfirmed {
	u := p.sinks[op]
	if u == nil {
		u = &unconfirmed{}
		p.sinks[op] = u
	}
	return u
}

// add stores the committables that one sink subtask pre-committed at a barrier.
func (p *committablePool) add(op string, format *codec.Format, checkpoint int64, subtask int, data [][]byte) {
	if len(data) == 0 {
		return
	}
	u := p.sink(op)
	if format != nil {
		u.format = format
	}
	for _, d := range data {
		u.list = append(u.list, entry{Committable: snapshot.Committable{Checkpoint: checkpoint, Subtask: subtask, Data: d}})
	}
	slices.SortStableFunc(u.list, func(a, b entry) int { return recovery.CompareCommittables(a.Committable, b.Committable) })
}

// upTo returns the committables of a sink made at barriers up to id.
func (p *committablePool) upTo(op string, id int64) []snapshot.Committable {
	var cs []snapshot.Committable
	for _, e := range p.sink(op).list {
		if e.Checkpoint <= id {
			cs = append(cs, e.Committable)
		}
	}
	return cs
}

// send returns the data of a sink's committables up to id and marks them as sent.
func (p *committablePool) send(op string, id int64) [][]byte {
	var data [][]byte
	u := p.sink(op)
	for i := range u.list {
		if e := &u.list[i]; e.Checkpoint <= id {
			e.sent = true
			data = append(data, e.Data)
		}
	}
	return data
}

// confirm removes a sink's sent committables after their commit succeeded.
func (p *committablePool) confirm(op string) {
	u := p.sink(op)
	u.list = slices.DeleteFunc(u.list, func(e entry) bool { return e.sent })
}
