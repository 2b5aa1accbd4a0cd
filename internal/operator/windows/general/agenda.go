package general

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/sequence"
	"github.com/weirstream/weir/window"
)

// agenda is an index of the timers in the state "triggers" of one key, by domain, time and window.
// Only rows that form a tree can have an agenda. Snapshots do not store it.
//
// Each domain ends with an item at window.NoTimer, so every search finds an item of its domain.
type agenda struct{ sequence.Tree }

// agendaItem is the timer of a window.
type agendaItem struct {
	domain, at int64
	window     window.Span
}

var bothDomains = [...]entry.Domain{entry.EventTime, entry.ProcessingTime}

func agendaIn(h *head, a *memory.Arena) agenda {
	return agenda{sequence.Tree{Root: (*memory.Handle)(&h.first), Arena: a, Size: unsafe.Sizeof(agendaItem{})}}
}

// agenda returns the agenda of the current key. ok is false if it has none.
func (rs *Rows) agenda() (_ agenda, ok bool) {
	h := rs.head(rs.cur.P)
	return agendaIn(h, rs.cur.Arena), rs.field.Has(rs.cur.P) && h.tree && h.first != 0
}

// newAgenda gives an empty agenda to the current key, which must have more than sequence.Few rows.
func (rs *Rows) newAgenda() agenda {
	h := rs.head(rs.cur.P)
	rs.makeTree(h, rs.cur.Arena)
	a := agendaIn(h, rs.cur.Arena)
	for _, d := range bothDomains {
		a.add(agendaItem{domain: int64(d), at: window.NoTimer})
	}
	return a
}

// search returns the index of the first item that is not before x.
func (a agenda) search(x agendaItem) int {
	return a.Search(func(p unsafe.Pointer) bool {
		y := (*agendaItem)(p)
		if y.domain != x.domain {
			return y.domain > x.domain
		}
		return y.at > x.at || y.at == x.at && compareRows(y.window, x.window) >= 0
	})
}

func (a agenda) add(x agendaItem) { *(*agendaItem)(a.Insert(a.search(x))) = x }

// update records a change of the timers of a window.
func (a agenda) update(w window.Span, before, after triggerRow) {
	for _, d := range bothDomains {
		from, to := *before.timer(d), *after.timer(d)
		if from != to && from != window.NoTimer {
			i := a.search(agendaItem{int64(d), from, w})
			a.Remove(i, i+1)
		}
		if from != to && to != window.NoTimer {
			a.add(agendaItem{int64(d), to, w})
		}
	}
}

// start returns the index of the first item of a domain.
func (a agenda) start(d entry.Domain) int {
	return a.Search(func(p unsafe.Pointer) bool { return (*agendaItem)(p).domain >= int64(d) })
}

// next returns the earliest timer of a domain, or window.NoTimer.
func (a agenda) next(d entry.Domain) int64 { return (*agendaItem)(a.At(a.start(d))).at }

// appendDue appends the windows with a timer at or before a time.
func (a agenda) appendDue(due []window.Span, d entry.Domain, at int64) []window.Span {
	for i := a.start(d); ; i++ {
		x := (*agendaItem)(a.At(i))
		if x.at > at || x.at == window.NoTimer {
			return due
		}
		due = append(due, x.window)
	}
}
