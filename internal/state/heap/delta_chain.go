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

// The incremental checkpoints of a store form a chain: a base file with all state, followed by
// deltas, each with the changes since the previous file. When the deltas become too large relative
// to the base, or too many, the base is rewritten in parts. Each of the next checkpoints then holds
// the full state of some key groups in addition to its delta. After the last part, the files before
// the first part are no longer needed. So no checkpoint takes much longer than the others.

const (
	// The base is rewritten when the deltas exceed 1/chainShare of its size.
	chainShare = 2
	// chainFiles is the number of files at which the base is rewritten.
	chainFiles = 64
	// chainParts is the number of checkpoints over which a rewrite is spread.
	chainParts = 8
	// chainSmallBytes is the chain size up to which the base is rewritten in one checkpoint.
	chainSmallBytes = 1 << 20
)

// Chain writes the snapshots of a store as base and delta files. It is safe for concurrent use,
// except for ResumeFrom.
type Chain struct {
	mu sync.Mutex
	// links are the snapshots that a later snapshot may build on, oldest first.
	links []*link
}

// link is a snapshot as a chain of files.
type link struct {
	// number is the snapshot's number in its store.
	number uint32
	files  []string
	// states, if not nil, are the states of a restored snapshot that usable has not validated yet.
	states []snapshot.State
	// base and changes are the sizes of the base and of the deltas, in bytes.
	base, changes int64
	// from is the index of the file that started the rewrite of the base. next is the key group at
	// which the rewrite continues, relative to the range's first; it is 0 if no rewrite is in
	// progress.
	from, next int
	// tiny describes the last files, as far as they may be merged; see delta_merge.go.
	tiny []tinyDelta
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
	EncodeGroup(g int, w GroupWriter) error
	EncodeDelta(since uint32, g int, w GroupWriter) error
	Completed(number uint32)
	MayMergeFrom(number uint32)
	Bytes() int64
	Release()
}

// ResumeFrom lets the next snapshot build on the files of sub. The store must have been restored
// from sub, with the same key groups and key format, and must not have changed since. states are
// the states stored in sub.
func (c *Chain) ResumeFrom(sub *snapshot.Subtask, states []snapshot.State) {
	if sub.File != "" {
		c.links = append(c.links, &link{number: firstSnapshot, files: sub.DataFiles(), states: states})
	}
}

// Store writes an operator's state through up, as a delta if possible, and records the files of the
// chain in sub.
func (c *Chain) Store(ctx context.Context, p ChainPart, up *snapshot.Upload, sub *snapshot.Subtask) error {
	prev := c.last(p, up)
	next, err := prev.write(ctx, p, up)
	if err != nil {
		return err
	}
	for _, name := range next.files {
		if f, ok := up.Usable(name); ok {
			up.Refer(f)
		}
	}
	sub.File, sub.Deltas = next.files[0], next.files[1:]
	c.mu.Lock()
	c.links = append(c.links, next)
	c.mu.Unlock()
	return nil
}

// last returns the newest snapshot that p can build on, or nil. It drops all older links.
func (c *Chain) last(p ChainPart, up *snapshot.Upload) *link {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, l := range slices.Backward(c.links) {
		if !l.usable(p, up) {
			continue
		}
		c.links = slices.Clone(c.links[i:])
		p.MayMergeFrom(l.mergeFrom())
		p.Completed(l.number)
		return l
	}
	// If the changes since a link are lost for p, they are lost for all later snapshots.
	c.links = slices.DeleteFunc(c.links, func(l *link) bool { return l.number < p.Number() && !p.CanEncodeDelta(l.number) })
	return nil
}

// usable reports whether p may refer to all files of the link and can write a delta against it. A
// snapshot must not refer to the files of a snapshot that is not known to be complete.
func (l *link) usable(p ChainPart, up *snapshot.Upload) bool {
	var all int64
	for _, name := range l.files {
		f, ok := up.Usable(name)
		if !ok {
			return false
		}
		all += f.Size
	}
	if l.states != nil {
		if !slices.Equal(l.states, p.States()) {
			return false // data of a state with another format or name would be read as current state
		}
		l.states = nil
		l.base = min(all, p.Bytes())
		l.changes = all - l.base
	}
	return l.number < p.Number() && p.CanEncodeDelta(l.number)
}

// write writes the delta that follows the link, or a new base. l may be nil.
func (l *link) write(ctx context.Context, p ChainPart, up *snapshot.Upload) (*link, error) {
	w := &chainWriter{part: p, operator: p.Operator(), all: p.Groups()}
	next, level := &link{number: p.Number()}, 0
	if l != nil && !l.rewritesAtOnce() {
		w.all = l.part(p.Groups())
		if w.all.Len() == 0 && p.Unchanged(l.number) {
			*next = *l
			next.number = p.Number()
			return next, nil
		}
		if w.all.Len() == 0 {
			l, level = l.beforeMerge(p)
		}
		w.since = l.number
	}
	f, err := up.PutData(ctx, func(to io.Writer) error { return w.write(ctx, to) })
	if err != nil {
		return nil, err
	}
	if w.since == 0 {
		next.files, next.base = []string{f.Name}, f.Size
		return next, nil
	}
	next.files = append(slices.Clone(l.files), f.Name)
	next.base, next.changes = l.base, l.changes+f.Size
	if w.all.Len() == 0 {
		next.tiny = l.tinyAfter(f, level)
		return next, nil
	}
	next.from, next.next = l.from, w.all.Last+1-p.Groups().First
	if l.next == 0 {
		next.from = len(l.files)
	}
	if w.all.Last == p.Groups().Last {
		next.cut(up, f)
	}
	return next, nil
}

// rewritesAtOnce reports whether the next file is a complete new base.
func (l *link) rewritesAtOnce() bool { return l.isDue() && l.base+l.changes <= chainSmallBytes }

func (l *link) isDue() bool {
	return l.changes > l.base/chainShare || len(l.files) >= chainFiles
}

// part returns the key groups whose full state the next file holds.
func (l *link) part(groups keygroup.Range) keygroup.Range {
	if l.next == 0 && !l.isDue() {
		return keygroup.Range{First: 0, Last: -1}
	}
	n := (groups.Len() + chainParts - 1) / chainParts
	first := groups.First + l.next
	return keygroup.Range{First: first, Last: min(first+n-1, groups.Last)}
}

// cut ends a rewrite by dropping the files before its first part. The remaining files cover all key
// groups.
func (l *link) cut(up *snapshot.Upload, last snapshot.File) {
	l.files = l.files[l.from:]
	l.from, l.next = 0, 0
	l.base, l.changes = last.Size, 0
	for _, name := range l.files {
		f, _ := up.Usable(name)
		l.base += f.Size
	}
}

// chainWriter writes a file of a chain.
type chainWriter struct {
	part     ChainPart
	operator string
	// since is the snapshot that the delta is relative to, or 0 for a base. all holds the key
	// groups whose full state is written.
	since uint32
	all   keygroup.Range
}

func (c *chainWriter) write(ctx context.Context, to io.Writer) (err error) {
	newWriter := snapshot.NewFileWriter
	if c.since != 0 {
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
	_, _, closed := w.Close()
	return errors.Join(err, closed)
}

func (c *chainWriter) group(w *snapshot.FileWriter, g int) error {
	to := &lazyGroup{file: w, group: g, sections: w.Operator(c.operator, c.part.KeyFormat())}
	var err error
	switch {
	case c.since == 0:
		err = c.part.EncodeGroup(g, to)
	case c.all.Contains(g):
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
