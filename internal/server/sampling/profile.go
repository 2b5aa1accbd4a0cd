package sampling

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime/pprof"
	"time"

	"github.com/google/pprof/profile"

	"github.com/weirstream/weir/internal/control/rest"
)

// ErrProfilerBusy is the error of Profile if the process is already taking a CPU profile.
var ErrProfilerBusy = errors.New("the process is already taking a CPU profile")

// Profile takes a CPU profile of the process for the given time, or until ctx ends, and groups it by the
// given operators.
//
// The profiler's label names only the operator. If the process runs several jobs, an operator therefore
// includes the operators with the same id in the other jobs, and their remaining operators count as
// Other.
func Profile(ctx context.Context, duration time.Duration, operators []string) (rest.Profile, error) {
	var encoded bytes.Buffer
	if pprof.StartCPUProfile(&encoded) != nil { // It has no other cause of failure.
		return rest.Profile{}, ErrProfilerBusy
	}
	start := time.Now()
	select {
	case <-ctx.Done():
	case <-time.After(duration):
	}
	duration = min(duration, time.Since(start))
	pprof.StopCPUProfile()
	p, err := profile.Parse(&encoded)
	if err != nil {
		return rest.Profile{}, fmt.Errorf("reading the CPU profile: %w", err)
	}
	doc := flameGraphs(p, operators)
	doc.Duration = duration.Milliseconds()
	return doc, nil
}
