package agg

import (
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/accformat"
	"github.com/weirstream/weir/internal/state/entry"
)

// Both is the result of Pair. FirstOK and SecondOK report whether the respective aggregator has a
// result.
type Both[A, B any] struct {
	First             A
	Second            B
	FirstOK, SecondOK bool
}

// Pair computes two aggregates of one input. It has a result if at least one of the two has a
// result. The accumulator is a []byte that holds both accumulators. Pairs may be nested.
func Pair[In, AccA, OutA, AccB, OutB any](a Aggregator[In, AccA, OutA], b Aggregator[In, AccB, OutB]) Aggregator[In, []byte, Both[OutA, OutB]] {
	left, errA := newSide(a)
	right, errB := newSide(b)
	err := errors.Join(errA, errB, Err(a), Err(b))
	if left.part.isBytes() && !right.part.isBytes() {
		// The part that grows comes last, so that it can grow in place. An encoded part keeps the position of a
		// fixed one, so that an accumulator can gain a string.
		return &swapped[In, AccB, OutB, AccA, OutA]{pair[In, AccB, OutB, AccA, OutA]{a: b, b: a, left: right, right: left, err: err}}
	}
	return &pair[In, AccA, OutA, AccB, OutB]{a: a, b: b, left: left, right: right, err: err}
}

type pair[In, AccA, OutA, AccB, OutB any] struct {
	a      Aggregator[In, AccA, OutA]
	b      Aggregator[In, AccB, OutB]
	left   side[AccA]
	right  side[AccB]
	err    error
	frames sync.Pool
}

// frame holds the decoded accumulators during a call. Subtasks share the pair, so frames come from
// a pool.
type frame[AccA, AccB any] struct {
	a, otherA AccA
	b, otherB AccB
	// encoded is the buffer of storeEncoded.
	encoded []byte
}

func (p *pair[In, AccA, OutA, AccB, OutB]) frame() *frame[AccA, AccB] {
	if f, ok := p.frames.Get().(*frame[AccA, AccB]); ok {
		return f
	}
	return new(frame[AccA, AccB])
}

func (p *pair[In, AccA, OutA, AccB, OutB]) release(f *frame[AccA, AccB]) {
	*f = frame[AccA, AccB]{encoded: f.encoded}
	p.frames.Put(f)
}

func (p *pair[In, AccA, OutA, AccB, OutB]) Err() error { return p.err }

func (*pair[In, AccA, OutA, AccB, OutB]) Init(acc *[]byte) { *acc = (*acc)[:0] }

func (p *pair[In, AccA, OutA, AccB, OutB]) Add(acc *[]byte, in In) error {
	f := p.frame()
	defer p.release(f)
	if err := p.openOrInit(*acc, f); err != nil {
		return err
	}
	part, err := 0, p.a.Add(&f.a, in)
	if err == nil {
		part, err = 1, p.b.Add(&f.b, in)
	}
	if err == nil || p.right.part.layout == nil && errors.Is(err, ErrOverflow) { // A flat part may have changed in place; see splittable.
		if err := p.store(acc, f); err != nil {
			return err
		}
	}
	if err != nil {
		return &partError{index: part, err: err}
	}
	return nil
}

func (p *pair[In, AccA, OutA, AccB, OutB]) Merge(acc, other *[]byte) error {
	if len(*other) == 0 {
		return nil
	}
	f := p.frame()
	defer p.release(f)
	if err := p.open(*other, &f.otherA, &f.otherB); err != nil {
		return err
	}
	if err := p.openOrInit(*acc, f); err != nil {
		return err
	}
	if err := p.a.Merge(&f.a, &f.otherA); err != nil {
		return err
	}
	if err := p.b.Merge(&f.b, &f.otherB); err != nil {
		return err
	}
	return p.store(acc, f)
}

// openOrInit puts the two accumulators into f.
func (p *pair[In, AccA, OutA, AccB, OutB]) openOrInit(acc []byte, f *frame[AccA, AccB]) error {
	if len(acc) > 0 {
		return p.open(acc, &f.a, &f.b)
	}
	p.a.Init(&f.a)
	p.b.Init(&f.b)
	return nil
}

// open decodes both accumulators. Flat accumulators are views of src. The capacity of the first is
// limited, so that it cannot grow into the second.
func (p *pair[In, AccA, OutA, AccB, OutB]) open(src []byte, a *AccA, b *AccB) error {
	first, second, err := accformat.SplitPair(src)
	if err != nil {
		return err
	}
	if err := p.left.open(a, first); err != nil {
		return err
	}
	return p.right.open(b, second)
}

// store writes both accumulators of f. After an error, *acc has not been assigned.
func (p *pair[In, AccA, OutA, AccB, OutB]) store(acc *[]byte, f *frame[AccA, AccB]) error {
	if p.left.part.coder != nil || p.right.part.coder != nil {
		return storeEncoded(acc, &f.encoded, &p.left.part, &p.right.part, erased.RefTo(&f.a), erased.RefTo(&f.b))
	}
	*acc = p.storeInPlace(*acc, &f.a, &f.b)
	return nil
}

// storeEncoded is store for a pair with an encoded part, whose size is unknown until it is encoded.
func storeEncoded(acc, buffer *[]byte, left, right *nested, a, b erased.Ref) error {
	out, err := left.append(append((*buffer)[:0], make([]byte, accformat.PairHeader)...), a)
	if err != nil {
		return err
	}
	binary.LittleEndian.PutUint32(out, accformat.Length(len(out)-accformat.PairHeader))
	if out, err = right.append(out, b); err != nil {
		return err
	}
	*buffer = out
	*acc = append((*acc)[:0], out...)
	return nil
}

// storeInPlace is store for a pair without an encoded part. It writes in place if the first kept its size and no flat
// accumulator has moved, and to new memory otherwise.
func (p *pair[In, AccA, OutA, AccB, OutB]) storeInPlace(dst []byte, a *AccA, b *AccB) []byte {
	sizeA, sizeB := p.left.size(a), p.right.size(b)
	end := accformat.PairHeader + sizeA
	if len(dst) >= end && int(binary.LittleEndian.Uint32(dst)) == sizeA && cap(dst) >= end+sizeB &&
		p.left.within(a, dst[accformat.PairHeader:]) && p.right.within(b, dst[end:]) {
		dst = dst[:end+sizeB]
		p.left.write(dst[accformat.PairHeader:end], a)
		p.right.write(dst[end:], b)
		return dst
	}
	out, header := dst[:0], accformat.Length(sizeA)
	if len(dst) > 0 {
		out = make([]byte, 0, 2*(end+sizeB))
	}
	out = binary.LittleEndian.AppendUint32(out, header)
	out, _ = p.left.part.append(out, erased.RefTo(a)) // Only an encoded part can fail.
	out, _ = p.right.part.append(out, erased.RefTo(b))
	return out
}

func (p *pair[In, AccA, OutA, AccB, OutB]) Result(acc *[]byte) (out Both[OutA, OutB], ok bool) {
	f := p.frame()
	defer p.release(f)
	if len(*acc) == 0 {
		return out, false
	}
	if err := p.open(*acc, &f.a, &f.b); errors.Is(err, entry.ErrDecode) {
		panic(err)
	} else if err != nil {
		return out, false
	}
	out.First, out.FirstOK = p.a.Result(p.left.forResult(&f.a))
	out.Second, out.SecondOK = p.b.Result(p.right.forResult(&f.b))
	return out, out.FirstOK || out.SecondOK
}

func (p *pair[In, AccA, OutA, AccB, OutB]) Skipped(acc *[]byte) int64 {
	f := p.frame()
	defer p.release(f)
	if len(*acc) == 0 || p.open(*acc, &f.a, &f.b) != nil {
		return 0
	}
	return Skipped(p.a, &f.a) + Skipped(p.b, &f.b)
}

func (p *pair[In, AccA, OutA, AccB, OutB]) Kind() string {
	return fmt.Sprintf("pair(%s,%s)", p.a.Kind(), p.b.Kind())
}

// swapped is a pair stored in the other order.
type swapped[In, AccB, OutB, AccA, OutA any] struct {
	pair[In, AccB, OutB, AccA, OutA]
}

func (p *swapped[In, AccB, OutB, AccA, OutA]) Result(acc *[]byte) (Both[OutA, OutB], bool) {
	r, ok := p.pair.Result(acc)
	return Both[OutA, OutB]{r.Second, r.First, r.SecondOK, r.FirstOK}, ok
}

func (p *swapped[In, AccB, OutB, AccA, OutA]) Kind() string {
	return fmt.Sprintf("pair(%s,%s)", p.b.Kind(), p.a.Kind())
}

// side describes how one accumulator is encoded within a pair.
type side[Acc any] struct {
	part nested
	// detach is true if a result could point into the frame, which is reused.
	detach bool
}

func newSide[In, Acc, Out any](a Aggregator[In, Acc, Out]) (side[Acc], error) {
	part, err := nestedOf(a)
	if err != nil {
		err = fmt.Errorf("pair: %w", err)
	}
	return side[Acc]{part, alias.Possible(part.typ.Reflect, reflect.TypeFor[Out]())}, err
}

// forResult returns the accumulator to pass to Result. The copy is shallow: the
// bytes of a flat accumulator belong to the caller of the pair's Result.
func (s *side[Acc]) forResult(acc *Acc) *Acc {
	if !s.detach {
		return acc
	}
	own := *acc
	return &own
}

func flat[Acc any](acc *Acc) *[]byte { return erased.As[[]byte](erased.RefTo(acc)) }

func (s *side[Acc]) open(acc *Acc, src []byte) error {
	if s.part.coder != nil {
		return s.part.coder.Load(erased.RefTo(acc), src)
	}
	if s.part.layout == nil {
		*flat(acc) = src
		return nil
	}
	return s.part.layout.Load(erased.RefTo(acc), src)
}

func (s *side[Acc]) size(acc *Acc) int {
	if s.part.layout == nil {
		return len(*flat(acc))
	}
	return s.part.layout.Size()
}

// within reports whether the accumulator can be written in place: it has a fixed layout, or it is
// flat and still starts at dst.
func (s *side[Acc]) within(acc *Acc, dst []byte) bool {
	if s.part.layout != nil {
		return true
	}
	b := *flat(acc)
	if len(b) == 0 { // A Filter has rejected all records. The other part must not be copied for each of them.
		return true
	}
	return cap(dst) > 0 && &b[0] == &dst[:1][0]
}

// write stores the accumulator in dst. A flat accumulator is already there.
func (s *side[Acc]) write(dst []byte, acc *Acc) {
	if s.part.layout != nil {
		s.part.layout.Append(dst[:0], erased.RefTo(acc))
	}
}
