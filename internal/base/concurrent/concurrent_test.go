package concurrent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var items = []int{0, 1, 2, 3, 4, 5, 6, 7}

type runFunc func(ctx context.Context, limit int, fn func(context.Context, int) error) error

func withBothFunctions(t *testing.T, test func(*testing.T, runFunc)) {
	for name, run := range map[string]runFunc{
		"Each": func(ctx context.Context, limit int, fn func(context.Context, int) error) error {
			return Each(ctx, limit, items, fn)
		},
		"InOrder": func(ctx context.Context, limit int, fn func(context.Context, int) error) error {
			return InOrder(ctx, Window[int]{Items: limit}, items,
				func(ctx context.Context, i int) (int, error) { return i, fn(ctx, i) },
				func(_, _ int, err error) error { return err })
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, run) }) })
	}
}

func TestLimit(t *testing.T) {
	withBothFunctions(t, func(t *testing.T, run runFunc) {
		for limit, want := range map[int]time.Duration{1: 8, 3: 3, 100: 1} {
			began := time.Now()
			err := run(t.Context(), limit, func(context.Context, int) error { <-time.After(1); return nil })
			if got := time.Since(began); err != nil || got != want {
				t.Errorf("limit %d: %d rounds, want %d; error %v", limit, got, want, err)
			}
		}
	})
}

func TestErrorEndsTheOtherCalls(t *testing.T) {
	withBothFunctions(t, func(t *testing.T, run runFunc) {
		var ended atomic.Int32
		failure := errors.New("failure")
		err := run(t.Context(), 3, func(ctx context.Context, i int) error {
			defer ended.Add(1)
			if i == 0 {
				<-time.After(1)
				return failure
			}
			<-ctx.Done()
			return nil
		})
		if !errors.Is(err, failure) || ended.Load() != 3 {
			t.Errorf("got %v after %d calls", err, ended.Load())
		}
	})
}

func TestPanicReachesTheCaller(t *testing.T) {
	withBothFunctions(t, func(t *testing.T, run runFunc) {
		defer func() {
			if got := fmt.Sprint(recover()); !strings.HasPrefix(got, "broken") {
				t.Errorf("recovered %q", got)
			}
		}()
		t.Error(run(t.Context(), 3, func(context.Context, int) error { panic("broken") }))
	})
}

func TestInOrderKeepsTheOrderAndTheByteLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for bytes, want := range map[int64]int32{5: 2, 35: 3} {
			var held atomic.Int32
			var most int32
			var got []int
			err := InOrder(t.Context(), Window[int]{Items: 8, Bytes: bytes, Size: func(int) int64 { return 10 }}, items,
				func(_ context.Context, i int) (int, error) {
					held.Add(1)
					<-time.After(time.Duration(10 - i))
					return i, nil
				},
				func(_, result int, err error) error {
					got, most = append(got, result), max(most, held.Add(-1)+1)
					return err
				})
			if err != nil || most != want || !slices.Equal(got, items) {
				t.Errorf("%d bytes: got %v with %d items at once, and %v", bytes, got, most, err)
			}
		}
	})
}

func TestBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(5)
		canceled, cancel := context.WithTimeout(t.Context(), 1)
		defer cancel()
		if err := b.Do(t.Context(), 3, func() error { return b.Do(canceled, 3, nil) }); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a canceled wait returned %v", err)
		}
		for units, want := range map[int]time.Duration{1: 2, 2: 4, 9: 8} {
			began := time.Now()
			err := Each(t.Context(), 8, items, func(ctx context.Context, _ int) error {
				return b.Do(ctx, units, func() error { <-time.After(1); return nil })
			})
			if got := time.Since(began); err != nil || got != want {
				t.Errorf("%d units: %d rounds, want %d; error %v", units, got, want, err)
			}
		}
	})
}
