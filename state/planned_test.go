package state

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

// The results of one state take their memory from shared blocks.
func TestDecodedValuesAreIndependent(t *testing.T) {
	s, v := newStore(t, 1, func(r *Registry) Value[[]int64] { return ValueIn[[]int64](r, "v") })
	s.seek(0)
	var kept, want [][]int64
	for i := range int64(300) {
		ok(t, v.Set([]int64{i, -i}))
		first, err := v.Get()
		ok(t, err)
		second, _, err := v.Lookup()
		ok(t, err)
		first[0] = 7
		kept = append(kept, append(first, 8), append(first, 9), append(second, 9, 10))
		want = append(want, []int64{7, -i, 8}, []int64{7, -i, 9}, []int64{i, -i, 9, 10})
	}
	equals(t, "kept values", kept, want)
}

// visit has both kinds of parts that are packed.
type visit struct {
	Place  string
	Recent []int64
	At     time.Time
}

// A value that replaces another is packed in memory, which neither reads nor snapshots may show.
func TestRewrittenValuesEqualNewValues(t *testing.T) {
	type states struct {
		v Value[visit]
		m Map[int64, visit]
	}
	write := func(v visit, times int, opts []Option) (got [2]visit, snapshot *stored) {
		s, h := newStore(t, 1, func(r *Registry) states {
			return states{ValueIn[visit](r, "v", opts...), MapIn[int64, visit](r, "m", opts...)}
		})
		s.seek(0)
		for range times {
			ok(t, errors.Join(h.v.Set(v), h.m.Put(1, v), h.m.Put(2, v)))
		}
		var errs [2]error
		got[0], errs[0] = h.v.Get()
		got[1], _, errs[1] = h.m.Get(1)
		ok(t, errors.Join(errs[:]...))
		return got, s.snapshot(t)
	}
	for _, v := range []visit{
		{},
		{"a", []int64{1, -2, 3, 4}, time.Now()},
		{strings.Repeat("b", 80), slices.Repeat([]int64{1 << 40}, 200), time.Unix(1, 2).In(time.FixedZone("x", -1800))},
		{"c", []int64{1, 2, 3, 4}, time.Date(12000, 1, 1, 0, 0, 0, 0, time.UTC)},
	} {
		for _, opts := range [][]Option{nil, {TTL(time.Hour)}} {
			want, wantSnapshot := write(v, 1, opts)
			got, gotSnapshot := write(v, 2, opts)
			equals(t, "values", got, want)
			equals(t, "snapshot", gotSnapshot, wantSnapshot)
		}
	}
}

// fussy cannot write the value 1, and cannot read the value 2.
type fussy int

var errFussy = errors.New("fussy")

func (f fussy) MarshalText() ([]byte, error) {
	if f == 1 {
		return nil, errFussy
	}
	return []byte{'0' + byte(f)}, nil
}

func (f *fussy) UnmarshalText(b []byte) error {
	*f = fussy(b[0] - '0')
	if *f == 2 {
		return errFussy
	}
	return nil
}

func TestRewrittenValuesReportTheErrorsOfTheirCodec(t *testing.T) {
	type checked struct {
		Recent []int64
		Last   fussy
	}
	s, v := newStore(t, 1, func(r *Registry) Value[*checked] { return ValueIn[*checked](r, "v") })
	s.seek(0)
	list := []int64{1, 2, 3, 4}
	ok(t, errors.Join(v.Set(&checked{}), v.Set(&checked{list, 3})))
	equals(t, "Set of nil fails", errors.Is(v.Set(nil), ErrNil), true)
	equals(t, "Set reports the marshaler", errors.Is(v.Set(&checked{list, 1}), errFussy), true)
	got, err := v.Get()
	ok(t, err)
	equals(t, "value after the failures", got, &checked{list, 3})
	ok(t, v.Set(&checked{list, 2}))
	_, err = v.Get()
	equals(t, "Get reports the unmarshaler", errors.Is(err, errFussy), true)
}
