package worker

import (
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/internal/state/snapshot"
)

func TestRestoreLimit(t *testing.T) {
	large := int64(max(runtime.GOMAXPROCS(0), minLargeRestores))
	for size, want := range map[int64]int64{1 << 40: large, largeRestore/4 - openFileBytes: 4 * large} {
		synctest.Test(t, func(t *testing.T) {
			limit, failure, finish := newRestoreLimit(), errors.New("a subtask has failed"), make(chan struct{})
			defer close(finish)
			ctx, cancel := context.WithCancelCause(t.Context())
			var begun, interrupted atomic.Int64
			for range want + 3 {
				go func() {
					err := limit.do(ctx, []snapshot.File{{Size: size}}, func() error {
						begun.Add(1)
						<-finish
						return nil
					})
					if errors.Is(err, failure) {
						interrupted.Add(1)
					}
				}()
			}
			finish <- struct{}{}
			synctest.Wait()
			cancel(failure)
			synctest.Wait()
			if begun.Load() != want+1 || interrupted.Load() != 2 {
				t.Errorf("after one restore of %d bytes, %d have begun and %d were interrupted, want %d and 2", size, begun.Load(), interrupted.Load(), want+1)
			}
		})
	}
}
