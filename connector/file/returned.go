package file

import (
	"context"
	"errors"
	"io/fs"
	"slices"
)

// AddSplitsBack puts the splits at the front of the queue, because they are the oldest. The splits that a reader had in
// the snapshot go back to it, so that they hold back event time and get their watermarks back. With a timeOrder, they
// wait for their turn instead.
func (e *enumerator) AddSplitsBack(splits []Split, subtask int) error {
	e.unassigned = append(slices.Clone(splits), e.unassigned...)
	e.backlog += len(splits)
	delete(e.reading, subtask)
	e.seen.noteUnread(splits)
	for _, s := range splits {
		if e.order == nil && (!e.assigning || s.Next != Begin) {
			e.own(subtask%e.ctx.Parallelism(), s)
		}
	}
	switch {
	case e.assigning:
		e.checkReturned(slices.Clone(splits))
		return e.serveQueue()
	case e.ready: // A restored bounded source had no reason to list its files so far.
		e.ready = false
		e.ctx.CallAsync(e.discover, e.relisted, 0, 0)
	}
	return nil
}

// ownBegun distributes the begun splits of a restored queue among the readers. A snapshot during the first listing
// holds them there. They were being read side by side, so they must also resume together. If two files had both reached
// 10:00 and one were first read on to 11:00, the records of the other would be late.
func (e *enumerator) ownBegun() {
	begun := 0
	for _, s := range e.unassigned {
		if e.order == nil && s.Next != Begin {
			e.own(begun%e.ctx.Parallelism(), s)
			begun++
		}
	}
}

func (e *enumerator) own(subtask int, s Split) {
	if e.owned[subtask] == nil {
		e.owned[subtask] = map[string]bool{}
	}
	e.owned[subtask][s.SplitID()] = true
}

// keepOwner passes the owner of a split on to its replacement.
func (e *enumerator) keepOwner(old, replacement Split) {
	for _, ids := range e.owned {
		if ids[old.SplitID()] {
			ids[replacement.SplitID()] = true
		}
	}
}

// returnOwned gives each registered reader those of its splits that are still unassigned.
func (e *enumerator) returnOwned() error {
	if len(e.owned) == 0 {
		return nil
	}
	for _, subtask := range e.ctx.Readers() {
		own := e.takeOwned(subtask)
		if len(own) == 0 {
			continue
		}
		e.backlog -= len(own)
		e.dropRequest(subtask)
		e.reading[subtask] = append(e.reading[subtask], own...)
		if err := e.ctx.Assign(subtask, own...); err != nil {
			return err
		}
	}
	return nil
}

// takeOwned removes the splits of a subtask from the queue. It takes each id once, because two versions of a file have
// equal ids.
func (e *enumerator) takeOwned(subtask int) (own []Split) {
	ids := e.owned[subtask]
	if len(ids) == 0 {
		return nil
	}
	delete(e.owned, subtask)
	e.unassigned = slices.DeleteFunc(e.unassigned, func(s Split) bool {
		if len(ids) == 0 || !ids[s.SplitID()] {
			return false
		}
		delete(ids, s.SplitID())
		own = append(own, s)
		return true
	})
	return own
}

// checkReturned restarts the whole job if the file of a failed reader has changed or moved. Other readers may have ranges
// of that file, so only the enumerator of a new attempt knows how far it was read.
func (e *enumerator) checkReturned(splits []Split) {
	splits = slices.CompactFunc(splits, func(a, b Split) bool { return a.Path == b.Path })
	e.ctx.CallAsync(func(ctx context.Context) (any, error) {
		for _, s := range splits {
			now, err := e.storage.Stat(ctx, s.Path)
			if err == nil && !sameVersion(now, s.Info) {
				return nil, restartError{&ChangedError{s.Info, now}}
			}
			if mayBeRenamed := errors.Is(err, fs.ErrNotExist) && e.config.every > 0; mayBeRenamed && !e.config.skipVanished {
				return nil, &ReadError{s.Path, removed(err)}
			}
		}
		return nil, nil
	}, func(_ any, err error) error { return err }, 0, 0)
}
