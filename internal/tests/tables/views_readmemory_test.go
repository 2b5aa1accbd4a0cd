//go:build long && !race

package tables

import (
	"errors"
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
)

// The race detector would distort the count: with it, the read allocates about 100 MB instead of 40.
func TestReadOfALargeValueNeedsLittleMemory(t *testing.T) {
	const size = 20_000_000 // Its copies exceed the pool of small reads.
	for _, backend := range []string{"heap", "lsm"} {
		s := serveOverHTTP(t, shelve(t, nil, document{documentKey{1}, strings.Repeat("01234<6789", size/10)}),
			runner.WithOption("execution.checkpointing.interval", "1 h"), runner.WithOption("state.backend.type", backend),
			runner.WithOption("state.backend.lsm.dir", t.TempDir()))
		jobtest.Await(t, "the input is processed", func() bool { return s.Status().RecordsOut == 1 })
		if got, _, err := runner.Value[document](t.Context(), s.Handle, "op", "last", documentKey{1}); err != nil || len(got.Body) != size {
			t.Errorf("%s: got %d bytes, %v", backend, len(got.Body), err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		response, err := s.get("/weir/state/op?key=[1]")
		if err != nil {
			t.Fatal(err)
		}
		n, err := io.Copy(io.Discard, response.Body)
		runtime.ReadMemStats(&after)
		expect.ErrorIs(t, errors.Join(err, response.Body.Close()), nil)
		allocated := after.TotalAlloc - before.TotalAlloc
		t.Logf("%s: allocated %d bytes", backend, allocated)
		if n < size || allocated > 5*size {
			t.Errorf("%s: the response has the status %d and %d bytes", backend, response.StatusCode, n)
		}
		s.Cancel()
		<-s.Done()
	}
}
