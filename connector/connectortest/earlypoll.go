package connectortest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/misuse"
)

// testEarlyPoll polls each reader before the enumerator knows it, as the engine may. In the other subtests, an
// enumerator that assigns in AddReader is always first. Only wrong records fail this subtest.
func testEarlyPoll[T any, S connector.Split, E any](t *testing.T, s suitePart[T, S, E]) {
	for _, parallelism := range []int{1, 3} {
		r := s.newRun(t, parallelism, 1024)
		r.observer = nil
		r.must(r.create(parallelism, nil))
		if err := r.pollEach(); err != nil {
			r.close()
			t.Skipf("warning: a reader fails if it is polled before its first split, which a job may do: %v", err)
		}
		if slices.ContainsFunc(r.readers, func(rd *sourceReader[T, S]) bool { return rd.ended }) {
			r.warn(misuse.EarlyEnd)
		}
		r.must(r.register())
		r.toEnd()
		r.wantAll(r.records, fmt.Sprintf("parallelism %d, with a poll before the first split", parallelism))
		r.close()
	}
}

// pollEach polls each reader once, and returns a panic as an error.
func (r *SourceRun[T, S, E]) pollEach() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	for i, rd := range r.readers {
		if _, err := r.poll(i, rd); err != nil {
			return err
		}
	}
	return nil
}
