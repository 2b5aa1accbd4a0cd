package streamtest

import (
	"fmt"
	"math/rand/v2"

	"github.com/weirstream/weir/stream"
)

// Crash is a RunOption that injects a crash into one attempt of a job, that is, one run between
// restarts. The subtasks stop abruptly, and all progress since the last completed checkpoint is
// lost. The next attempt resumes from that checkpoint. The first attempt gets the first Crash among
// the options, the second attempt the second, and so on. The attempt after the last crash runs to
// completion.
//
// The test fails if the job finishes before it reaches a crash of AtRecord or AfterCheckpoint.
type Crash struct {
	record     int64
	checkpoint int
	random     bool
	seed       uint64
	// then is the parallelism after the crash, or 0 to keep the parallelism.
	then    int
	thenSet bool
}

// AtRecord returns a crash that happens when the attempt's sources have emitted n records. n must
// be at least 1. Checkpoints are taken until then; see CheckpointEvery.
func AtRecord(n int) Crash { return Crash{record: int64(n)} }

// AfterCheckpoint returns a crash that happens when the attempt has completed n checkpoints, before
// its sources emit another record. n must be at least 1.
func AfterCheckpoint(n int) Crash { return Crash{checkpoint: n} }

// AtRandom returns a crash at a point that the seed determines: at one of the attempt's remaining
// records, or after a checkpoint. If no records remain, there is no crash. Unless Then sets it, the
// next attempt gets a random parallelism from 1 to 4. The choices are written to the test's log.
func AtRandom(seed uint64) Crash { return Crash{random: true, seed: seed} }

// Then returns a copy of c that sets the parallelism of all attempts after the crash. The
// parallelism must be at least 1. Without Then it stays the same, except after AtRandom.
func (c Crash) Then(parallelism int) Crash {
	c.then, c.thenSet = parallelism, true
	return c
}

func (c Crash) forRun(s *runConfig) { s.crashes = append(s.crashes, c) }

// String describes the crash for messages.
func (c Crash) String() string {
	switch {
	case c.checkpoint > 0:
		return fmt.Sprintf("the crash after checkpoint %d", c.checkpoint)
	case c.random && c.record == 0:
		return fmt.Sprintf("the random crash with seed %d", c.seed)
	}
	return fmt.Sprintf("the crash at record %d", c.record)
}

// check returns an error if the crash is invalid.
func (c Crash) check() error {
	switch {
	case c.thenSet && c.then < 1:
		return fmt.Errorf("Then(%d): the parallelism must be at least 1", c.then)
	case !c.random && c.record < 1 && c.checkpoint < 1:
		return fmt.Errorf("%v is invalid: records and checkpoints count from 1", c)
	}
	return nil
}

// draw turns a random crash into a concrete crash, and returns other crashes unchanged. left is the
// number of records that remain for the attempt, and every is the number of records between
// checkpoints.
func (c Crash) draw(left, every int64) Crash {
	if !c.random || left < 1 {
		return c
	}
	random := rand.New(rand.NewPCG(c.seed, 0))
	if checkpoints := min(left/every, 3); random.IntN(4) == 0 && checkpoints > 0 {
		c.checkpoint = 1 + int(random.Int64N(checkpoints))
	} else {
		c.record = 1 + random.Int64N(left)
	}
	if !c.thenSet {
		c.then = 1 + random.IntN(4)
	}
	return c
}

// runConfig is the configuration of Run, Survives and Start.
type runConfig struct {
	// parallelism applies to the next attempt. 0 selects the parallelism that the job's code sets.
	parallelism int
	backend     stream.StateBackend
	every       int64
	crashes     []Crash
	optionErrors
}

type runOption func(*runConfig)

func (o runOption) forRun(s *runConfig) { o(s) }

// CheckpointEvery makes a run with crashes take a checkpoint each time the attempt's sources have
// emitted n more records. n must be at least 1. The default is an eighth of all records.
func CheckpointEvery(n int) RunOption {
	return runOption(func(s *runConfig) {
		s.every = int64(n)
		if n < 1 {
			s.reject("CheckpointEvery(%d): the number of records must be at least 1", n)
		}
	})
}

// apply applies opt. i is its position in the argument list, for error messages.
func (s *runConfig) apply(i int, opt RunOption) {
	if opt == nil {
		s.reject("option %d is nil", i+1)
		return
	}
	opt.forRun(s)
}

func runConfigOf(opts []RunOption) (runConfig, error) {
	var s runConfig
	for i, o := range opts {
		s.apply(i, o)
	}
	for _, c := range s.crashes {
		if err := c.check(); err != nil {
			s.reject("%w", err)
		}
	}
	return s, s.err()
}
