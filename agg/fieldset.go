package agg

import (
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/accformat"
)

// fieldSet is the part of Fields that has no type parameters.
//
// The accumulator is empty before the first record. Afterwards it holds the accumulators of the
// members in order: one of fixed size in its layout, and a flat one as its length, its capacity and
// that many bytes. The spare capacity lets each flat accumulator grow in place.
type fieldSet struct {
	// members are sorted by name.
	members []fieldMember
	result  reflect.Type
	kind    string
	err     error
	// skips is true if a member can skip values.
	skips  bool
	frames sync.Pool
}

type fieldMember struct {
	*fieldPart
	// argument is the member's index among the arguments of Fields.
	argument int
}

var errFields = errors.New("the accumulator is not a valid list of fields")

func newFieldSet(result reflect.Type, parts []*fieldPart) *fieldSet {
	s := &fieldSet{result: result}
	var errs []error
	if len(parts) == 0 {
		errs = append(errs, errors.New("agg.Fields has no arguments; pass at least one agg.Into"))
	}
	for i, p := range parts {
		if err := s.check(p); err != nil {
			errs = append(errs, fmt.Errorf("argument %d of agg.Fields: %w", i+1, err))
			continue
		}
		s.members, s.skips = append(s.members, fieldMember{p, i}), s.skips || p.skipped != nil
	}
	slices.SortFunc(s.members, func(a, b fieldMember) int { return strings.Compare(a.name, b.name) })
	var kinds []string
	for _, m := range s.members {
		kinds = append(kinds, m.name+": "+m.kind)
	}
	s.kind, s.err = "fields("+strings.Join(kinds, ", ")+")", errors.Join(errs...)
	return s
}

// check returns an error if p cannot become a member.
func (s *fieldSet) check(p *fieldPart) error {
	if p == nil {
		return errors.New("it is a zero Field; create it with agg.Into")
	}
	if p.err != nil {
		return p.err
	}
	for _, m := range s.members {
		if m.overlaps(p) {
			return fmt.Errorf("argument %d already assigns the field %s; give each aggregate a field of its own", m.argument+1, m.name)
		}
	}
	return nil
}

// fieldFrame holds the decoded accumulators of the members and a result during a call. Subtasks
// share a fieldSet, so frames come from a pool.
type fieldFrame struct {
	accs, others []erased.Ref
	result       erased.Ref
}

func (s *fieldSet) frame() *fieldFrame {
	if f, ok := s.frames.Get().(*fieldFrame); ok {
		return f
	}
	f := &fieldFrame{result: erased.New(s.result)}
	for _, m := range s.members {
		f.accs, f.others = append(f.accs, erased.New(m.acc)), append(f.others, erased.New(m.acc))
	}
	return f
}

// release returns a frame to the pool, without its views of state memory.
func (s *fieldSet) release(f *fieldFrame) {
	for i, m := range s.members {
		if m.inPlace {
			f.accs[i], f.others[i] = erased.Ref{}, erased.Ref{}
		} else if m.layout == nil {
			*erased.As[[]byte](f.accs[i]), *erased.As[[]byte](f.others[i]) = nil, nil
		}
	}
	s.frames.Put(f)
}

// open decodes the members into accs. A flat member is a view of src that cannot grow into the next.
func (s *fieldSet) open(src []byte, accs []erased.Ref) error {
	for i, m := range s.members {
		if m.layout != nil {
			size := m.layout.Size()
			if len(src) < size {
				return errFields
			}
			if m.inPlace {
				accs[i] = m.layout.View(src)
			} else if m.layout.Load(accs[i], src[:size]) != nil {
				return errFields
			}
			src = src[size:]
			continue
		}
		member, rest, ok := accformat.CutFlat(src)
		if !ok {
			return errFields
		}
		*erased.As[[]byte](accs[i]), src = member, rest
	}
	if len(src) > 0 {
		return errFields
	}
	return nil
}

// openOrInit is open for an accumulator that may be empty. Then it initializes the members.
func (s *fieldSet) openOrInit(acc *[]byte, accs []erased.Ref) error {
	if len(*acc) > 0 {
		return s.open(*acc, accs)
	}
	size := 0
	for _, m := range s.members {
		if m.layout != nil {
			size += m.layout.Size()
		} else {
			size += accformat.FlatHeader
		}
	}
	*acc = slices.Grow(*acc, size)[:size]
	clear(*acc)
	err := s.open(*acc, accs)
	for i := 0; err == nil && i < len(accs); i++ {
		s.members[i].init(accs[i])
	}
	return err
}

// store writes the members back into the accumulator from which they were opened.
func (s *fieldSet) store(dst []byte, accs []erased.Ref) []byte {
	at := 0
	for i, m := range s.members {
		if m.inPlace {
			at += m.layout.Size()
			continue
		}
		if m.layout != nil {
			at += len(m.layout.Append(dst[at:at], accs[i]))
			continue
		}
		b, capacity := *erased.As[[]byte](accs[i]), int(binary.LittleEndian.Uint32(dst[at+4:]))
		if len(b) > capacity {
			return s.rebuild(dst, accs, i, at)
		}
		binary.LittleEndian.PutUint32(dst[at:], uint32(len(b)))
		at += accformat.FlatHeader
		if len(b) > 0 && &b[0] != &dst[at] {
			copy(dst[at:], b)
		}
		at += capacity
	}
	return dst
}

// rebuild is store for the members from the index first on, which begins at the offset at and has
// outgrown its capacity. It writes to new memory, because later members may be views of old.
func (s *fieldSet) rebuild(old []byte, accs []erased.Ref, first, at int) []byte {
	size := at
	for i, m := range s.members[first:] {
		if m.layout != nil {
			size += m.layout.Size()
		} else {
			size += accformat.FlatHeader + flatCapacity(len(*erased.As[[]byte](accs[first+i])))
		}
	}
	dst := append(make([]byte, 0, size), old[:at]...)
	for i, m := range s.members[first:] {
		if m.layout != nil {
			dst = m.layout.Append(dst, accs[first+i])
			continue
		}
		b := *erased.As[[]byte](accs[first+i])
		capacity := flatCapacity(len(b))
		dst = accformat.AppendFlat(dst, b, capacity)[:len(dst)+accformat.FlatHeader+capacity]
	}
	return dst
}

// flatCapacity returns the capacity to reserve for a flat member of a length.
func flatCapacity(length int) int { return length + length/4 + 32 }

func (s *fieldSet) merge(acc *[]byte, other []byte) error {
	if len(other) == 0 {
		return nil
	}
	f := s.frame()
	defer s.release(f)
	if err := s.open(other, f.others); err != nil {
		return err
	}
	if err := s.openOrInit(acc, f.accs); err != nil {
		return err
	}
	for i, m := range s.members {
		if err := m.merge(f.accs[i], f.others[i]); err != nil {
			return fmt.Errorf("field %s: %w", m.name, err)
		}
	}
	*acc = s.store(*acc, f.accs)
	return nil
}

// fill assigns the results of the members to the fields of f.result, and reports whether there is any.
func (s *fieldSet) fill(acc []byte, f *fieldFrame) (ok bool) {
	if len(acc) == 0 {
		return false
	}
	if err := s.open(acc, f.accs); err != nil {
		panic(unreadable(s.kind, err))
	}
	for i, m := range s.members {
		ok = m.result(f.accs[i], m.field.In(f.result)) || ok
	}
	return ok
}

func (s *fieldSet) skipped(acc []byte) (n int64) {
	if !s.skips || len(acc) == 0 {
		return 0
	}
	f := s.frame()
	defer s.release(f)
	if s.open(acc, f.accs) != nil {
		return 0
	}
	for i, m := range s.members {
		if m.skipped != nil {
			n += m.skipped(f.accs[i])
		}
	}
	return n
}
