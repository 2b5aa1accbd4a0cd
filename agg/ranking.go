package agg

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/tiebreak"
	"github.com/weirstream/weir/internal/state/accformat"
)

// Top keeps the n records with the greatest scores. The result is in descending order of score.
// Records whose score is NaN are skipped and counted. There is no result if no other record was
// added.
//
// Records with equal scores are in ascending order of their contents, compared field by field, so the result does not
// depend on the order of arrival. That comparison ignores maps and the caches of Protobuf messages; among records that
// it cannot distinguish, the earlier record comes first.
//
// The records are stored as state stores them; for another codec use TopN. A restore accepts another n,
// converts the records of an older T as codec.Resolve describes, and keeps their scores. It refuses
// another type of score.
func Top[T any, S cmp.Ordered](n int, score func(T) S) Aggregator[T, []byte, []T] {
	kind := reflect.TypeFor[S]().Kind()
	r := newRanking[T](n, accformat.ScoreName(kind), score == nil)
	r.score = func(dst []byte, v T) ([]byte, bool) {
		s := score(v)
		return accformat.AppendScore(dst, kind, erased.RefTo(&s)), s == s
	}
	return r
}

// TopFunc is like Top, but keeps the n greatest records according to compare, which returns a result
// as cmp.Compare does. It is slower than Top, because it decodes a stored record for each comparison.
func TopFunc[T any](n int, compare func(a, b T) int) Aggregator[T, []byte, []T] {
	r := newRanking[T](n, "func", compare == nil)
	r.compare = compare
	return r
}

// ranking is the aggregator of Top and TopFunc. Records are ordered by score, then by compare, and
// then by ties.
type ranking[T any] struct {
	n int
	// score appends the score of a record, and reports false for NaN. It is nil for TopFunc, whose
	// scores are all empty. compare is nil for Top.
	score   func(dst []byte, v T) ([]byte, bool)
	compare func(a, b T) int
	ties    tiebreak.Order
	// rereads is true if ties reads a field that the codec may omit.
	rereads bool
	codec   storedCodec[T]
	kind    string
	err     error
	frames  sync.Pool
}

func newRanking[T any](n int, score string, isNil bool) *ranking[T] {
	t := reflect.TypeFor[T]()
	r := &ranking[T]{n: n, ties: tiebreak.Of(t), rereads: tiebreak.ReadsHidden(t)}
	var format codec.Format
	r.codec, r.err = defaultCodec[T]()
	if r.err == nil {
		format = r.codec.c.DefaultFormat() // The Kind must stay the same across releases.
	}
	r.kind, r.err = rankingKind(n, score, format), checkRanking(n, isNil, r.err)
	return r
}

func checkRanking(n int, isNil bool, codecErr error) error {
	var errs []error
	if n < 1 {
		errs = append(errs, fmt.Errorf("top %d: it must be at least 1", n))
	}
	if isNil {
		errs = append(errs, fmt.Errorf("top %d: the function that ranks the records is nil", n))
	}
	if codecErr != nil {
		errs = append(errs, fmt.Errorf("top %d: %w; agg.TopN takes a codec", n, codecErr))
	}
	return errors.Join(errs...)
}

// rankingFrame is the working memory of one call. Subtasks share a ranking, so frames come from a
// pool.
type rankingFrame[T any] struct {
	r *ranking[T]
	// candidate is the record to insert. If encoded is not nil, it has to be decoded from there.
	candidate, stored T
	encoded           []byte
	decoder           *avroplan.Decoder
	buf               []byte
	// fresh is true if the candidate has not passed through the codec.
	fresh bool
}

func (r *ranking[T]) frame() *rankingFrame[T] {
	if f, ok := r.frames.Get().(*rankingFrame[T]); ok {
		return f
	}
	return &rankingFrame[T]{r: r, decoder: decoderOf(r.codec)}
}

// decoderOf returns the fast path of an Avro codec, or nil.
func decoderOf(c any) *avroplan.Decoder {
	if c, ok := c.(avroplan.Planned); ok && c.AvroPlan() != nil {
		return c.AvroPlan().NewDecoder()
	}
	return nil
}

func (f *rankingFrame[T]) release() {
	var zero T
	f.candidate = zero
	f.stored = zero
	f.encoded = nil
	f.fresh = false
	f.r.frames.Put(f)
}

func (f *rankingFrame[T]) decode(v *T, src []byte) (err error) {
	var zero T
	*v = zero
	if f.decoder == nil || !f.decoder.Decode(src, erased.RefTo(v)) {
		*v, err = readback.Decode(f.r.codec, src)
	}
	return err
}

// Outranks implements accformat.Contender.
func (f *rankingFrame[T]) Outranks(record []byte) (bool, error) {
	if f.encoded != nil {
		if err := f.decode(&f.candidate, f.encoded); err != nil {
			return false, unreadable("top", err)
		}
		f.encoded = nil
	}
	if err := f.decode(&f.stored, record); err != nil {
		return false, unreadable("top", err)
	}
	if f.r.compare != nil {
		if c := f.r.compare(f.candidate, f.stored); c != 0 {
			return c > 0, nil
		}
	}
	if f.fresh && f.r.rereads { // A field that only the new record has would make the order of arrival decide.
		f.fresh = false
		encoded, err := f.r.codec.Append(nil, f.candidate)
		if err == nil {
			err = f.decode(&f.candidate, encoded)
		}
		if err != nil {
			return false, fmt.Errorf("top %d: %w", f.r.n, err)
		}
	}
	return f.r.ties(erased.RefTo(&f.candidate), erased.RefTo(&f.stored)) < 0, nil
}

func (r *ranking[T]) Err() error     { return r.err }
func (r *ranking[T]) Kind() string   { return r.kind }
func (*ranking[T]) Init(acc *[]byte) { *acc = (*acc)[:0] }

func (*ranking[T]) Skipped(acc *[]byte) int64 { return accformat.Ranking(*acc).Skipped() }

func (r *ranking[T]) Add(acc *[]byte, in T) error {
	list, err := accformat.OpenRanking(*acc)
	if err != nil {
		return err
	}
	*acc = list
	f := r.frame()
	defer f.release()
	f.buf, f.candidate, f.fresh = f.buf[:0], in, true
	if r.score != nil {
		var ok bool
		if f.buf, ok = r.score(f.buf, in); !ok {
			list.Skip(1)
			return nil
		}
	}
	at, ok, err := list.Position(r.n, f.buf, f)
	if !ok {
		return err
	}
	end := len(f.buf)
	buf, err := r.codec.Append(f.buf, in)
	if err != nil {
		return fmt.Errorf("top %d: %w", r.n, err)
	}
	f.buf, *acc = buf, list.Insert(r.n, at, buf[:end], buf[end:])
	return nil
}

func (r *ranking[T]) Merge(acc, other *[]byte) error {
	entries, err := accformat.Ranking(*other).Entries()
	if err != nil || len(*other) == 0 {
		return err
	}
	list, err := accformat.OpenRanking(*acc)
	if err != nil {
		return err
	}
	list.Skip(accformat.Ranking(*other).Skipped())
	f := r.frame()
	defer f.release()
	for _, e := range entries {
		f.encoded = e.Record
		at, ok, err := list.Position(r.n, e.Score, f)
		if !ok {
			*acc = list
			return err
		}
		list = list.Insert(r.n, at, e.Score, e.Record)
	}
	*acc = list
	return nil
}

func (r *ranking[T]) Result(acc *[]byte) ([]T, bool) {
	entries, err := accformat.Ranking(*acc).Entries()
	if err != nil {
		panic(unreadable(r.kind, err))
	}
	if len(entries) == 0 {
		return nil, false
	}
	out := make([]T, len(entries))
	for i, e := range entries {
		if out[i], err = readback.Decode(r.codec, e.Record); err != nil {
			panic(unreadable(r.kind, err))
		}
	}
	return out, true
}
