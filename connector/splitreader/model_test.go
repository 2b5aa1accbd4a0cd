package splitreader

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/connector"
)

// multiReader is a reader with several scripted SplitReaders.
type multiReader struct {
	*testing.T
	scripts []*script // in the order in which they were opened
	reader  *Reader[int, split]
	engine  engine
	out     *connector.Output[int]
}

// newMultiReader starts a reader whose scripts the test waits for with synctest.Wait.
func newMultiReader(t *testing.T, m Model[split], opts ...Option) *multiReader {
	c := &multiReader{T: t, out: connector.NewOutput[int](100)}
	c.engine = engine{ctx: t.Context(), wake: make(chan struct{}, 1)}
	c.reader = NewWith(c.engine, func() (SplitReader[int, split], error) {
		s := newScript()
		c.scripts = append(c.scripts, s)
		return s, nil
	}, m, opts...)
	if err := c.reader.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.reader.Close(); err != nil {
			t.Error(err)
		}
		for i, s := range c.scripts {
			if !s.closed {
				t.Errorf("split reader %d was not closed", i)
			}
		}
	})
	return c
}

// add adds splits one by one, so that scripts open in their order.
func (c *multiReader) add(ids ...string) {
	c.Helper()
	for _, id := range ids {
		if err := c.reader.AddSplits([]split{{id: id}}); err != nil {
			c.Fatal(err)
		}
		synctest.Wait()
	}
}

// emits polls all available records and checks which splits they belong to.
func (c *multiReader) emits(want ...string) {
	c.Helper()
	var got []string
	for {
		synctest.Wait()
		c.out.Reset()
		status, err := c.reader.Poll(c.out)
		if err != nil {
			c.Fatal(err)
		}
		if status != connector.More {
			break
		}
		got = append(got, c.out.SplitID())
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		c.Fatalf("batches of %q, want %q", got, want)
	}
}

func (c *multiReader) told(want ...string) {
	c.Helper()
	var got []string
	for _, s := range c.scripts {
		got = append(got, strings.Join(s.calls, "; "))
	}
	if !slices.Equal(got, want) {
		c.Fatalf("split readers were told %q, want %q", got, want)
	}
}

func last(id string) Batch[int] {
	b := batch(id, 0, 1)
	b.Finished = true
	return b
}

func TestFetcherPerSplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var finished []string
		c := newMultiReader(t, FetcherPerSplit[split](), OnFinished(func(id string) { finished = append(finished, id) }))
		c.add("a", "b", "c")
		c.told("add [{a 0}]", "add [{b 0}]", "add [{c 0}]")
		c.scripts[1].feed <- last("b")
		c.scripts[2].feed <- batch("c", 0, 1)
		c.emits("b", "c")
		synctest.Wait()
		for i, want := range []bool{false, true, false} {
			if c.scripts[i].closed != want {
				t.Errorf("split reader %d: closed %t", i, c.scripts[i].closed)
			}
		}
		if !slices.Equal(finished, []string{"b"}) {
			t.Errorf("finished %q", finished)
		}
		c.add("b") // again
		c.scripts[3].feed <- batch("b", 0, 1)
		c.emits("b")
	})
}

func TestFetcherPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMultiReader(t, FetcherPool[split](3))
		of := map[string]int{}
		for i := range 60 {
			id := fmt.Sprint(i)
			c.add(id)
			for n, s := range c.scripts {
				if strings.Contains(strings.Join(s.calls, " "), "{"+id+" ") {
					of[id] = n
				}
			}
		}
		if len(c.scripts) != 3 {
			t.Fatalf("%d fetchers of 3", len(c.scripts))
		}
		for n, s := range c.scripts {
			if len(s.calls) < 10 {
				t.Errorf("split reader %d has %d splits of 60", n, len(s.calls))
			}
		}
		for id, n := range of {
			c.scripts[n].feed <- last(id)
		}
		ids := make([]string, 0, len(of))
		for id := range of {
			ids = append(ids, id)
		}
		slices.Sort(ids)
		c.emits(ids...)
		synctest.Wait()
		c.add("7")
		if len(c.scripts) != 3 || !strings.Contains(strings.Join(c.scripts[of["7"]].calls[1:], " "), "{7 ") {
			t.Errorf("%d fetchers; split 7 did not return to its fetcher", len(c.scripts))
		}
	})
}

func TestFetcherBy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMultiReader(t, FetcherBy(byLetter))
		c.add("x1", "y1", "x2")
		c.told("add [{x1 0}]; add [{x2 0}]", "add [{y1 0}]")
		c.scripts[0].feed <- last("x1")
		c.scripts[1].feed <- last("y1")
		c.emits("x1", "y1")
		synctest.Wait()
		if c.scripts[0].closed || !c.scripts[1].closed {
			t.Errorf("closed: x %t, which has a split, y %t, which has none", c.scripts[0].closed, c.scripts[1].closed)
		}
	})
}

// A fetcher that cannot pause individual splits stops when its splits are paused. The other
// fetchers continue, and its fetched records are emitted when the splits are resumed.
func TestPausedSplitBlocksOnlyItsFetcher(t *testing.T) {
	for _, m := range []Model[split]{FetcherPerSplit[split](), FetcherBy(byLetter)} {
		synctest.Test(t, func(t *testing.T) {
			c := newMultiReader(t, m, Capacity(2))
			c.add("a1", "b1")
			if err := c.reader.PauseSplits([]string{"a1"}, nil); err != nil {
				t.Fatal(err)
			}
			for i := range 20 {
				c.scripts[0].feed <- batch("a1", i, 1)
				c.scripts[1].feed <- batch("b1", i, 1)
			}
			c.emits(slices.Repeat([]string{"b1"}, 20)...)
			if n := len(c.scripts[0].feed); n < 19 {
				t.Errorf("%d batches were fetched of a paused split", 20-n)
			}
			if err := c.reader.PauseSplits(nil, []string{"a1"}); err != nil {
				t.Fatal(err)
			}
			c.emits(slices.Repeat([]string{"a1"}, 20)...)
		})
	}
}

func byLetter(s split) string { return s.id[:1] }

// If a fetcher cannot pause a single split, pausing it would block the fetcher's other splits. In
// that case no split is paused.
func TestSplitsThatCannotBePausedAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMultiReader(t, FetcherBy(byLetter), Capacity(2))
		c.add("a1", "a2", "b1")
		if err := c.reader.PauseSplits([]string{"a1", "b1"}, nil); !errors.Is(err, errors.ErrUnsupported) {
			t.Fatalf("a1 was paused beside a2: %v", err)
		}
		for i := range 20 {
			c.scripts[0].feed <- batch("a1", i, 1)
		}
		c.scripts[0].feed <- batch("a2", 0, 1)
		c.scripts[1].feed <- batch("b1", 0, 1)
		c.emits(append(slices.Repeat([]string{"a1"}, 20), "a2", "b1")...)

		if err := c.reader.PauseSplits([]string{"a1", "a2", "b1"}, nil); err != nil {
			t.Fatal(err)
		}
		c.scripts[0].feed <- batch("a1", 20, 1)
		c.scripts[1].feed <- batch("b1", 1, 1)
		c.emits()
		if err := c.reader.PauseSplits(nil, []string{"a2"}); !errors.Is(err, errors.ErrUnsupported) {
			t.Fatalf("a1 stayed paused beside a2: %v", err)
		}
		c.emits("a1", "b1")
	})
}

// A split that is paused before its SplitReader is open stays paused, and only a bounded amount is
// fetched from it.
func TestParkingIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, opened := newScript(), make(chan struct{})
		r := NewWith(engine{ctx: t.Context(), wake: make(chan struct{}, 1)}, func() (SplitReader[int, split], error) {
			<-opened
			return s, nil
		}, OneFetcher[split](), Capacity(2))
		c := &multiReader{T: t, reader: r, out: connector.NewOutput[int](100)}
		if err := errors.Join(r.Start(), r.AddSplits([]split{{id: "a"}, {id: "b"}}), r.PauseSplits([]string{"a"}, nil)); err != nil {
			t.Fatal(err)
		}
		close(opened)
		for i := range 20 {
			s.feed <- batch("a", i, 1)
		}
		c.emits()
		if n := 20 - len(s.feed); n > 6 {
			t.Errorf("%d batches were fetched of a paused split", n)
		}
		if err := r.PauseSplits(nil, []string{"a"}); err != nil {
			t.Fatal(err)
		}
		c.emits(slices.Repeat([]string{"a"}, 20)...)
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestFailuresOfFetchers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused := errors.New("refused")
		r := NewWith(engine{ctx: t.Context(), wake: make(chan struct{}, 1)}, func() (SplitReader[int, split], error) { return nil, refused }, FetcherPerSplit[split]())
		if err := r.Start(); err != nil {
			t.Fatal(err)
		}
		if err := r.AddSplits([]split{{id: "a"}}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if _, err := r.Poll(connector.NewOutput[int](1)); !errors.Is(err, refused) {
			t.Errorf("poll: %v, want %v", err, refused)
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}

		c := newMultiReader(t, FetcherPerSplit[split]())
		c.add("a", "b")
		lost := errors.New("lost")
		c.scripts[1].fail <- lost
		synctest.Wait()
		if _, err := c.reader.Poll(c.out); !errors.Is(err, lost) {
			t.Errorf("poll: %v, want %v", err, lost)
		}
		if !c.scripts[1].closed {
			t.Error("the split reader that failed was not closed")
		}
	})
}

// brittle is a SplitReader whose Fetch fails when it is canceled, like a client that has closed its
// connection. Its Close fails too.
type brittle struct{ *script }

func (b brittle) Fetch(ctx context.Context, into *Batch[int]) error {
	if err := b.script.Fetch(ctx, into); err == nil || ctx.Err() == nil {
		return err
	}
	return errors.New("connection reset")
}

func (b brittle) Close() error { return errors.New("already closed") }

type logging struct {
	engine
	log *slog.Logger
}

func (l logging) Logger() *slog.Logger { return l.log }

// An error caused by closing the reader is not a failure of the source. Closing the fetcher of a
// finished split may fail. Closing the reader may fail too, and Close then returns the error.
func TestErrorsWhileClosingAClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines strings.Builder
		e := logging{engine{ctx: t.Context(), wake: make(chan struct{}, 1)}, slog.New(slog.NewTextHandler(&lines, nil))}
		var scripts []*script
		r := NewWith(e, func() (SplitReader[int, split], error) {
			s := newScript()
			scripts = append(scripts, s)
			return brittle{s}, nil
		}, FetcherPerSplit[split]())
		if err := r.Start(); err != nil {
			t.Fatal(err)
		}
		for _, id := range []string{"a", "b"} {
			if err := r.AddSplits([]split{{id: id}}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		scripts[0].feed <- last("a")
		synctest.Wait()
		out := connector.NewOutput[int](10)
		for range 2 {
			if _, err := r.Poll(out); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		if _, err := r.Poll(out); err != nil || !strings.Contains(lines.String(), "already closed") {
			t.Errorf("closing the fetcher of a finished split: error %v, log %q", err, lines.String())
		}
		err := r.Close()
		if err == nil || err.Error() != "already closed" {
			t.Errorf("close returned %v, want the error of closing and nothing of the fetch", err)
		}
		if _, err := r.Poll(out); err != nil {
			t.Errorf("poll after close: %v", err)
		}
	})
}
