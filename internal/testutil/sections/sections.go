// Package sections converts between the sections that a store writes and the values that a snapshot.Loader receives.
package sections

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/mem"
)

// Section holds Count entries of a state in a key group.
type Section struct {
	Group int
	State snapshot.State
	Count int
	Data  []byte
}

// Load passes the sections in groups to a loader as a restore does, by way of a data file. The sections of a key
// group must be adjacent. key is the format of their keys.
func Load(ctx context.Context, all []Section, key codec.Format, groups keygroup.Range, to snapshot.Loader) error {
	op := &snapshot.Operator{ID: "op"}
	blobs := mem.New()
	file := snapshot.File{Name: "data"}
	err := blobs.Put(ctx, file.Name, func(out io.Writer) (err error) {
		w := snapshot.NewFileWriter(out, snapshot.None)
		for i, s := range all {
			if op.StateNamed(s.State.Name) == nil {
				op.States = append(op.States, s.State)
			}
			if i == 0 || all[i-1].Group != s.Group {
				err = errors.Join(err, w.BeginGroup(s.Group))
			}
			err = errors.Join(err, w.Section(op.ID, key, s.State, s.Count, s.Data))
			if i == len(all)-1 || all[i+1].Group != s.Group {
				err = errors.Join(err, w.EndGroup())
			}
		}
		if err == nil {
			file.Size, file.CRC, err = w.Close()
		}
		return err
	})
	if err != nil {
		return err
	}
	chain, err := snapshot.OpenChain(ctx, blobs, "", []snapshot.File{file}, groups)
	if err != nil {
		return err
	}
	return chain.LoadRange(ctx, groups, op, to)
}

// Read returns the merged sections of an operator in groups. op must have a key format.
func Read(ctx context.Context, chain *snapshot.Chain, op *snapshot.Operator, groups keygroup.Range) ([]Section, error) {
	to := collector{keyBytes: op.KeyFormat.Size}
	err := chain.LoadRange(ctx, groups, op, &to)
	return to.sections, err
}

// collector is a snapshot.Loader that appends each value to the section of its key group and state.
type collector struct {
	keyBytes, group int
	sections        []Section
}

func (*collector) BufferBytes() int         { return 1 << 20 }
func (*collector) TakesPieces(string) bool  { return false }
func (*collector) EndGroup() error          { return nil }
func (*collector) NoteBase(int, int, int64) {}

func (c *collector) BeginGroup(group, _ int, _ int64) error {
	c.group = group
	return nil
}

func (c *collector) RestoreSection(group int, st snapshot.State, count int, data []byte) error {
	c.sections = append(c.sections, Section{group, st, count, data})
	return nil
}

func (c *collector) RestoreValue(st *snapshot.State, key, value []byte) error {
	i := slices.IndexFunc(c.sections, func(s Section) bool { return s.Group == c.group && s.State == *st })
	if i < 0 {
		i = len(c.sections)
		c.sections = append(c.sections, Section{Group: c.group, State: *st})
	}
	s := &c.sections[i]
	s.Count++
	s.Data = snapshot.AppendItem(s.Data, c.keyBytes, key)
	s.Data = snapshot.AppendItem(s.Data, st.Format.Size, value)
	return nil
}
