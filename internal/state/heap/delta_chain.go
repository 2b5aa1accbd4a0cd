package heap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// The incremental checkpoints of a store form a chain: a file with all state, followed by deltas, each with the changes
// since the previous file. A delta may also hold the full state of some key groups, which lets the chain drop its
// oldest files (delta_base.go).

// Chain writes the snapshots of a store as base and delta files. It is safe for concurrent use,
// except for ResumeFrom.
type Chain struct {
	mu sync.Mutex
	// links are the snapshots that a later snapshot may build on, oldest first.
	links []*link
	// restored holds the bases that the restore has found.
	restored []groupBase
	// replaced is the number of the last overgrown link in whose place a snapshot has begun to write all state.
	replaced uint32
}

// link is a snapshot as a chain of files.
type link struct {
	// number is the snapshot's number in its store.
	number uint32
	// files has only the names until usable has validated a restored snapshot.
	files []snapshot.File
	// states, if not nil, are the states of a restored snapshot that usable has not validated yet.
	states []snapshot.State
	// bases is indexed by key group, relative to the range's first. Links share it.
	bases []groupBase
	// tiny describes the last files, as far as they may be merged; see delta_merge.go.
	tiny []tinyDelta
	// rewriteTimes is ChainPart.RewriteTimes.
	rewriteTimes []int64
}

// ChainPart is the snapshot that a Chain writes: a Frozen, or a wrapper that adds its own sections.
type ChainPart interface {
	Operator() string
	States() []snapshot.State
	KeyFormat() codec.Format
	Groups() keygroup.Range
	Number() uint32
	CanEncodeDelta(since uint32) bool
	Unchanged(since uint32) bool
	HasPatches() bool
	ChangedShare(since uint32) (share float64, keys int64)
	EncodeGroup(g int, w GroupWriter) error
	EncodeDelta(since uint32, g int, w GroupWriter) error
	Completed(number uint32)
	MayMergeFrom(number uint32)
	Bytes() int64
	RewriteTimes() []int64
	Release()
}

// ResumeFrom lets the next snapshot build on the files of sub. The store must have been restored
// from sub, with the same key groups and key format, and must not have changed since. states are
// the states stored in sub.
func (c *Chain) ResumeFrom(sub *snapshot.Subtask, states []snapshot.State) {
	if sub.File == "" || c.restored == nil {
		return
	}
	l := &link{number: firstSnapshot, states: states, bases: c.restored}
	stored := l.baseBytes()
	for g := range l.bases {
		l.bases[g].state = stored
	}
	for _, name := range sub.DataFiles() {
		l.files = append(l.files, snapshot.File{Name: name})
	}
	c.links = append(c.links, l)
}

// setRestoredTimes sets the rewriteTimes of the link that ResumeFrom has added, if there is one.
func (c *Chain) setRestoredTimes(times []int64) {
	for _, l := range c.links {
		l.rewriteTimes = times
	}
}

// Store writes an operator's state through up, as a delta if that is possible and smaller, and records the files of the
// chain in sub.
func (c *Chain) Store(ctx context.Context, p ChainPart, up *snapshot.Upload, sub *snapshot.Subtask) error {
	prev := c.last(p, up)
	if prev != nil && prev.gainsNothing(p) {
		prev = nil
	}
	next, err := prev.write(ctx, p, up)
	if err != nil {
		return err
	}
	var names []string
	for _, file := range next.files {
		names = append(names, file.Name)
		// The files of earlier snapshots need a reference. A file that was just written is part of the upload already.
		if f, ok := up.Usable(file.Name); ok {
			up.Refer(f)
		}
	}
	sub.File = names[0]
	sub.Deltas = names[1:]
	// The checkpoint may still fail. A later snapshot builds on this link only once its files are usable.
	c.mu.Lock()
	c.links = append(c.links, next)
	c.mu.Unlock()
	return nil
}

// last returns the newest snapshot that p should build on, or nil. It drops all older links.
func (c *Chain) last(p ChainPart, up *snapshot.Upload) *link {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, l := range slices.Backward(c.links) {
		// The link's checkpoint may be in progress or may have failed, so an older link is tried.
		if !l.usable(p, up) {
			continue
		}
		c.links = slices.Clone(c.links[i:])
		// Completed lets the stage drop lists of removed keys, so the stage must first know which of them a merge
		// needs.
		p.MayMergeFrom(l.mergeFrom())
		p.Completed(l.number)
		// An overgrown chain is replaced by one file with all state, but that is tried only once for each link. If it
		// fails, as it does when it exceeds the timeout, the next snapshot replaces a part.
		if l.isOvergrown(p) && c.replaced != l.number {
			c.replaced = l.number
			return nil
		}
		return l
	}
	// If the changes since a link are lost for p, they are lost for all later snapshots.
	c.links = slices.DeleteFunc(c.links, func(l *link) bool { return l.number < p.Number() && !p.CanEncodeDelta(l.number) })
	return nil
}

// usable reports whether p may refer to all files of the link and can write a delta against it. A
// snapshot must not refer to the files of a snapshot that is not known to be complete.
func (l *link) usable(p ChainPart, up *snapshot.Upload) bool {
	for i := range l.files {
		f, ok := up.Usable(l.files[i].Name)
		if !ok {
			return false
		}
		if l.states != nil {
			// A restored link learns the sizes of its files only here.
			l.files[i] = f
		}
	}
	if !declaresAll(p.States(), l.states) {
		return false // data of a state with another format or name would be read as current state
	}
	if l.states != nil { // Other snapshots may be reading a link that is already validated.
		l.states = nil
	}
	return l.number < p.Number() && p.CanEncodeDelta(l.number)
}

// declaresAll reports whether each stored state is declared, with the same formats.
func declaresAll(declared, stored []snapshot.State) bool {
	return !slices.ContainsFunc(stored, func(st snapshot.State) bool { return !slices.Contains(declared, st) })
}

// write writes the delta that follows the link, or all state. l may be nil.
func (l *link) write(ctx context.Context, p ChainPart, up *snapshot.Upload) (*link, error) {
	all := p.Groups().Len()
	replaced, level, state := all, 0, p.Bytes()
	whole := slices.Repeat([]bool{true}, all)
	if l != nil {
		whole = l.oldestBases(l.basesToReplace(state))
		replaced = l.addRewritten(whole, p.RewriteTimes())
	}
	switch {
	case replaced == all:
		// A new chain begins. The number of this empty link is noSnapshot, so the file holds all state.
		l = &link{bases: make([]groupBase, all)}
	case replaced > 0:
		// The file holds some new bases, and a delta against l for the other key groups.
	case p.Unchanged(l.number):
		// The files of l already hold this state, so nothing is written.
		next := *l
		next.number = p.Number()
		return &next, nil
	default:
		// The file is a plain delta, and may replace the last tiny deltas.
		l, level = l.beforeMerge(p)
	}
	w := &chainWriter{part: p, operator: p.Operator(), since: l.number, whole: whole}
	f, err := up.PutData(ctx, func(to io.Writer) error { return w.write(ctx, to) })
	if err != nil {
		return nil, err
	}
	next := &link{number: p.Number(), files: append(slices.Clone(l.files), f), bases: l.bases, rewriteTimes: p.RewriteTimes()}
	if replaced > 0 {
		next.replaceBases(w.whole, w.sizes, state)
	} else {
		next.tiny = l.tinyAfter(f, level)
	}
	return next, nil
}

// chainWriter writes a file of a chain.
type chainWriter struct {
	part     ChainPart
	operator string
	// since is the snapshot that the delta is relative to, or noSnapshot for a file with all state.
	since uint32
	// whole is true for each key group whose full state is written. write sets sizes to the bytes of each.
	whole []bool
	sizes []int64
}

func (c *chainWriter) write(ctx context.Context, to io.Writer) (err error) {
	newWriter := snapshot.NewFileWriter
	if c.since != noSnapshot {
		newWriter = snapshot.NewDeltaWriter
		if c.part.HasPatches() {
			newWriter = snapshot.NewPatchWriter
		}
	}
	w := newWriter(to, snapshot.S2)
	groups := c.part.Groups()
	for g := groups.First; g <= groups.Last && err == nil; g++ {
		if err = context.Cause(ctx); err == nil {
			err = c.group(w, g)
		}
		w.Yield()
	}
	if err == nil {
		c.part.Release() // before the file is synced, because a pending snapshot slows the stage's writes
	}
	c.sizes = make([]int64, groups.Len())
	w.EachGroup(func(g int, size int64) { c.sizes[g-groups.First] = size })
	_, _, closed := w.Close()
	return errors.Join(err, closed)
}

func (c *chainWriter) group(w *snapshot.FileWriter, g int) error {
	to := &lazyGroup{file: w, group: g, sections: w.Operator(c.operator, c.part.KeyFormat())}
	var err error
	switch {
	case c.since == noSnapshot:
		err = c.part.EncodeGroup(g, to)
	case c.whole[g-c.part.Groups().First]:
		// AllKeys makes the key group's state in the earlier files obsolete. It is needed even if no key is left.
		if err = to.Section(snapshot.State{Kind: snapshot.AllKeys}, 0, nil); err == nil {
			err = c.part.EncodeGroup(g, to)
		}
	default:
		err = c.part.EncodeDelta(c.since, g, to)
	}
	if err != nil {
		return fmt.Errorf("key group %d: %w", g, err)
	}
	if to.begun {
		return w.EndGroup()
	}
	return nil
}

// lazyGroup begins a key group in the file only when its first section arrives.
type lazyGroup struct {
	file     *snapshot.FileWriter
	group    int
	sections *snapshot.OperatorWriter
	begun    bool
}

func (l *lazyGroup) begin() error {
	if l.begun {
		return nil
	}
	l.begun = true
	return l.file.BeginGroup(l.group)
}

func (l *lazyGroup) Section(st snapshot.State, count int, data []byte) error {
	if err := l.begin(); err != nil {
		return err
	}
	return l.sections.Section(st, count, data)
}

func (l *lazyGroup) StreamSection(st snapshot.State, count, size int, write func(io.Writer) error) error {
	if err := l.begin(); err != nil {
		return err
	}
	return l.sections.StreamSection(st, count, size, write)
}
