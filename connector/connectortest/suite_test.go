package connectortest

import (
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/testparallel"
)

// The child processes of TestSuiteFinds spend most of their time waiting for timeouts.
func TestMain(m *testing.M) {
	testparallel.AtLeast(12)
	m.Run()
}

// part is a split of the numbers from First to Last-1. Next is the next number to read.
type part struct{ First, Last, Next int64 }

func (p part) SplitID() string { return fmt.Sprint("part-", p.First) }

// lending is not a fault: a snapshot is encoded immediately, so it may share memory with the
// reader.
const lending = "lend the splits"

// counting is a source that follows every rule, except for the configured fault.
type counting struct{ fault string }

func (counting) Bounded() bool                       { return true }
func (counting) SplitCodec() codec.Codec[part]       { return parts{} }
func (counting) EnumeratorCodec() codec.Codec[int64] { return codec.Int64() }

// NewEnumerator assigns three parts. Its state is the number of assigned parts.
func (c counting) NewEnumerator(ctx connector.EnumeratorContext[part], restored *int64) (connector.Enumerator[part, int64], error) {
	e := &assigner{ctx: ctx, fault: c.fault}
	all := []part{{0, 7, 0}, {100, 103, 100}, {200, 212, 200}}
	if restored != nil {
		all = all[*restored:]
	}
	e.left = all
	return e, nil
}

func (c counting) NewReader(ctx connector.ReaderContext) (connector.Reader[int64, part], error) {
	if c.fault == "leak" {
		go func() { <-make(chan struct{}) }()
	}
	return &counter{ctx: ctx, fault: c.fault, paused: map[string]bool{}}, nil
}

type assigner struct {
	ctx   connector.EnumeratorContext[part]
	fault string
	left  []part
	back  []part
}

func (e *assigner) HandleSplitRequest(subtask int, _ string) error {
	from := &e.left
	if len(e.back) > 0 {
		from = &e.back
	}
	if len(*from) == 0 && e.fault == "tell no end" {
		return nil
	}
	if len(*from) == 0 {
		return e.ctx.NoMoreSplits(subtask)
	}
	next := (*from)[0]
	*from = (*from)[1:]
	switch e.fault {
	case "assign on a goroutine":
		go func() { _ = e.ctx.Assign(subtask, next) }()
		return nil
	case "assign after the end":
		if err := e.ctx.NoMoreSplits(subtask); err != nil {
			return err
		}
	}
	return e.ctx.Assign(subtask, next)
}

func (e *assigner) AddSplitsBack(splits []part, _ int) error {
	switch e.fault {
	case "forget what comes back":
	case "take back twice":
		e.back = append(append(e.back, splits...), splits...)
	default:
		e.back = append(e.back, splits...)
	}
	return nil
}

func (e *assigner) Snapshot(int64) (int64, error) {
	if e.fault == "deal again" {
		return max(0, 2-int64(len(e.left))), nil
	}
	return 3 - int64(len(e.left)), nil
}

func (e *assigner) Start() error                     { return nil }
func (e *assigner) AddReader(int) error              { return nil }
func (e *assigner) HandleSourceEvent(int, any) error { return nil }
func (e *assigner) CheckpointComplete(int64) error   { return nil }
func (e *assigner) Close() error                     { return nil }

type counter struct {
	ctx    connector.ReaderContext
	fault  string
	parts  []part
	paused map[string]bool
	asked  bool
	noMore bool
	early  int64
}

func (r *counter) Start() error { return nil }

func (r *counter) CaughtUp(string) (time.Time, bool) {
	if r.fault == "confirm too early" {
		return time.Now(), true
	}
	return time.Time{}, true
}

func (r *counter) AddSplits(parts []part) error {
	r.parts, r.asked = append(r.parts, parts...), false
	return nil
}

func (r *counter) Poll(out *connector.Output[int64]) (connector.Status, error) {
	if len(r.parts) == 0 {
		switch {
		case r.noMore && r.fault == "never end":
		case r.noMore || r.fault == "end early" && r.early > 3:
			return connector.End, nil
		case !r.asked:
			r.asked = true
			r.ctx.RequestSplit()
		}
		return connector.Nothing, nil
	}
	switch {
	case r.fault == "block" && r.early > 3:
		select {}
	case r.fault == "sleep in" && r.early > 3:
		return connector.Nothing, nil
	case r.fault == "never rest":
		return r.read(out, connector.More)
	}
	return r.read(out, connector.Nothing)
}

// read emits from the first part that is ready. If no part is, it returns the status otherwise.
func (r *counter) read(out *connector.Output[int64], otherwise connector.Status) (connector.Status, error) {
	for i := range r.parts {
		p := &r.parts[i]
		if r.paused[p.SplitID()] && r.fault != "ignore pauses" {
			continue
		}
		out.SetSplit(p.SplitID())
		switch {
		case r.fault == "name no split":
			out.SetSplit("")
		case r.fault == "mix splits up":
			out.SetSplit(r.parts[len(r.parts)-1].SplitID())
		}
		for out.Room() > 0 && p.Next < p.Last {
			v := p.Next
			if r.fault == "swap" && v/2*2+1 < p.Last {
				v ^= 1
			}
			if !(r.fault == "lose" && v == 202) {
				out.Emit(v)
			}
			p.Next++
			r.early++
		}
		if p.Next == p.Last {
			if r.fault != "never finish" {
				out.FinishSplit(p.SplitID())
			}
			r.parts = append(r.parts[:i:i], r.parts[i+1:]...)
		}
		return connector.More, nil
	}
	return otherwise, nil
}

func (r *counter) NoMoreSplits() error { r.noMore = true; return nil }

func (r *counter) Snapshot(int64) ([]part, error) {
	if r.fault == lending {
		return r.parts, nil
	}
	parts := append([]part(nil), r.parts...)
	for i := range parts {
		switch r.fault {
		case "rewind":
			parts[i].Next = max(parts[i].First, parts[i].Next-1)
		case "skip":
			parts[i].Next = min(parts[i].Next+1, parts[i].Last)
		case "read on while paused":
			if r.paused[parts[i].SplitID()] {
				parts[i].Next = min(parts[i].Next+1, parts[i].Last)
			}
		}
	}
	return parts, nil
}

func (r *counter) PauseSplits(pause, resume []string) error {
	for _, id := range pause {
		r.paused[id] = true
	}
	for _, id := range resume {
		delete(r.paused, id)
	}
	return nil
}

func (r *counter) HandleEvent(any) error          { return nil }
func (r *counter) CheckpointComplete(int64) error { return nil }
func (r *counter) Close() error                   { return nil }

type parts struct{}

func (parts) Format() codec.Format { return codec.Format{ID: "part", Version: 1} }

func (parts) Append(dst []byte, p part) ([]byte, error) {
	return binary.Append(dst, binary.BigEndian, p)
}

func (parts) Decode(src []byte) (p part, err error) {
	_, err = binary.Decode(src, binary.BigEndian, &p)
	return p, err
}

// TestSuiteOnCounting runs the suite on a source with the fault that the environment names. A fault
// is set only in the child processes of TestSuiteFinds.
func TestSuiteOnCounting(t *testing.T) {
	var want []int64
	for _, p := range []part{{0, 7, 0}, {100, 103, 0}, {200, 212, 0}} {
		for v := p.First; v < p.Last; v++ {
			want = append(want, v)
		}
	}
	fault, timeout := os.Getenv("WEIR_FAULT"), time.Minute
	if fault != "" {
		timeout = 2 * time.Second // some faults make the source hang
	}
	TestSource(t, SourceSuite[int64, part, int64]{
		New:     func() connector.Source[int64, part, int64] { return counting{fault} },
		Want:    want,
		Time:    func(v int64) int64 { return v % 100 },
		Timeout: timeout,
		Linger:  time.Millisecond,
	})
}

func TestSnapshotMayShareMemoryWithTheReader(t *testing.T) {
	t.Setenv("WEIR_FAULT", lending)
	TestSuiteOnCounting(t)
}

func TestSuiteFinds(t *testing.T) {
	for fault, message := range map[string]string{
		"lose":                   "is missing 1 times",
		"swap":                   "watermark is at",
		"rewind":                 "too often",
		"skip":                   "is missing",
		"deal again":             "emitted 1 times too often",
		"forget what comes back": "is missing",
		"take back twice":        "emitted 1 times too often",
		"end early":              "End before NoMoreSplits",
		"never finish":           "did not finish the splits",
		"name no split":          "without naming their split",
		"mix splits up":          "watermark is at",
		"ignore pauses":          "which is paused",
		"read on while paused":   "with splits paused",
		"confirm too early":      "the split would become idle",
		"leak":                   "found unexpected goroutines",
		"sleep in":               "neither called Wake nor",
		"never end":              "although NoMoreSplits was called",
		"tell no end":            "nor got a split or NoMoreSplits",
		"never rest":             "all splits of reader 0 are paused, and Poll does not return Nothing",
		"block":                  "must not block",
		"assign on a goroutine":  "on a goroutine of its own",
		"assign after the end":   "after NoMoreSplits",
	} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			cmd := exec.Command(os.Args[0], "-test.run=^TestSuiteOnCounting$")
			cmd.Env = append(os.Environ(), "WEIR_FAULT="+fault)
			out, err := cmd.CombinedOutput()
			if err == nil || !strings.Contains(string(out), message) {
				t.Errorf("%v, and the output does not contain %q:\n%s", err, message, out)
			}
		})
	}
}
