package windows_test

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

const ms = time.Millisecond

var seeds = flag.Int("seeds", 120, "number of random streams")

type (
	rec      = windowtest.Record
	operator = windowtest.Operator
)

// rig is a harness whose steps take times in milliseconds.
type rig struct {
	*streamtest.Harness[rec, string]
	t *testing.T
}

func newRig(t *testing.T, op operator, w window.Assigner, opts ...stream.Option) rig {
	t.Helper()
	return newRigWith(t, nil, op, w, opts...)
}

func newRigWith(t *testing.T, with []streamtest.Option, op operator, w window.Assigner, opts ...stream.Option) rig {
	t.Helper()
	return rig{streamtest.New(t, func(in stream.Stream[rec]) stream.Stream[string] { return op(in, "windows", w, opts...) }, with...), t}
}

// eachOperator runs a test for each operator.
func eachOperator(t *testing.T, test func(t *testing.T, op operator)) {
	for _, o := range windowtest.Operators {
		t.Run(o.Name, func(t *testing.T) { test(t, o.Op) })
	}
}

// push sends a record of the key "k".
func (r rig) push(id, at int64) {
	r.t.Helper()
	r.PushAt(time.UnixMilli(at), rec{Key: "k", ID: id})
}

func (r rig) watermark(at int64) {
	r.t.Helper()
	r.Watermark(time.UnixMilli(at))
}

// expectTimed checks the output, with the event time of each result after an @.
func (r rig) expectTimed(want ...string) {
	r.t.Helper()
	if got := r.takeTimed(); !slices.Equal(got, want) {
		r.t.Errorf("got %q, want %q", got, want)
	}
}

func (r rig) takeTimed() (got []string) {
	for _, o := range r.TakeRecords() {
		if !o.Time.IsZero() {
			o.Value += fmt.Sprint("@", o.Time.UnixMilli())
		}
		got = append(got, o.Value)
	}
	return got
}

func (r rig) expectTimers(domain stream.TimeDomain, want int) {
	r.t.Helper()
	if got := streamtest.Timers(r.Harness, domain, "k"); len(got) != want {
		r.t.Errorf("the timers are %v, want %d", got, want)
	}
}

func expectError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("error %v, want one that contains %q", err, part)
		}
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
