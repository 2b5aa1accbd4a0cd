package twophase

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/base/concurrent"
)

// gated is a coordinator whose calls wait until the test ends their round.
type gated struct {
	coordinator
	proceed chan struct{}
	errs    map[string]error

	mu      sync.Mutex
	waiting []string
}

func (g *gated) Commit(_ context.Context, txn string) error {
	g.mu.Lock()
	g.waiting = append(g.waiting, txn)
	proceed := g.proceed
	g.mu.Unlock()
	<-proceed
	return g.errs[txn]
}

func (g *gated) RecoverAndCommit(ctx context.Context, txn string) error { return g.Commit(ctx, txn) }
func (g *gated) RecoverAndAbort(ctx context.Context, txn string) error  { return g.Commit(ctx, txn) }
func (g *gated) Inspect(ctx context.Context, txn string) error          { return g.Commit(ctx, txn) }

// wantRounds runs call, and compares the transactions whose calls have overlapped. It returns the result of call.
func (g *gated) wantRounds(t *testing.T, want [][]string, call func(context.Context) error) (err error) {
	t.Helper()
	var rounds [][]string
	synctest.Test(t, func(t *testing.T) {
		g.proceed = make(chan struct{})
		go func() { err = call(t.Context()) }()
		for synctest.Wait(); len(g.waiting) > 0; synctest.Wait() {
			rounds = append(rounds, slices.Sorted(slices.Values(g.waiting)))
			ended := g.proceed
			g.waiting, g.proceed = nil, make(chan struct{})
			close(ended)
		}
	})
	if !slices.EqualFunc(rounds, want, slices.Equal) {
		t.Errorf("the calls have overlapped as %v, want %v", rounds, want)
	}
	return err
}

type threeAtOnce struct{ *gated }

func (threeAtOnce) Concurrency() concurrent.Limit { return 3 }

func TestOnlyTheTransactionsOfOneCheckpointOverlap(t *testing.T) {
	pending := []Committable[string]{{6, 1, "a"}, {6, 1, "b"}, {7, 2, "c"}, {7, 2, "d"}, {7, 2, "e"}, {7, 2, "f"}}
	all := [][]string{{"a", "b"}, {"c", "d", "e"}, {"f"}}
	for name, test := range map[string]struct {
		serial bool
		errOfB error
		want   [][]string
	}{
		"concurrent":           {want: all},
		"a user's coordinator": {serial: true, want: [][]string{{"a"}, {"b"}, {"c"}, {"d"}, {"e"}, {"f"}}},
		"a lost transaction":   {errOfB: connector.ErrTransactionLost, want: all},
		"a refusal":            {errOfB: errors.New("refused"), want: all[:1]},
	} {
		t.Run(name, func(t *testing.T) {
			g := &gated{errs: map[string]error{"b": test.errOfB}}
			c := &committer[string]{ctx: context7, coordinator: threeAtOnce{g}}
			if test.serial {
				c.coordinator = g
			}
			for _, call := range []func(context.Context, []Committable[string]) error{c.Commit, c.Inspect} {
				err := g.wantRounds(t, test.want, func(ctx context.Context) error { return call(ctx, pending) })
				failed, ok := errors.AsType[*connector.CommitError](err)
				if !errors.Is(err, test.errOfB) || err != nil && (!ok || failed.Index != 1) {
					t.Errorf("got %v, want %v for index 1", err, test.errOfB)
				}
			}
		})
	}
}

func TestASweepAbortsAtOnce(t *testing.T) {
	earlier, own := Name{Lineage: "lin", Attempt: 6}, Name{Lineage: "lin", Attempt: 7}
	g := &gated{coordinator: coordinator{&bank{open: []Open[string]{{earlier, "a"}, {own, "b"}, {earlier, "c"}}}}}
	c := &committer[string]{
		ctx: &connectortest.Context{LineageID: "lin", AttemptNumber: 7}, coordinator: threeAtOnce{g},
	}
	sweep := func(ctx context.Context) error { return c.Sweep(ctx, func() error { return nil }) }
	if err := g.wantRounds(t, [][]string{{"a", "c"}}, sweep); err != nil {
		t.Error(err)
	}
}
