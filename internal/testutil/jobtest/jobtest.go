// Package jobtest runs whole jobs in Weir's own tests. It has scripted sources that emit records
// and watermarks in an exact order, helpers that run a job on the embedded host, and shared
// scenarios for storages and connectors.
package jobtest

import (
	"cmp"
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/stream"
)

// Item is a step of a script: a record, a watermark, or a gate.
type Item[T any] struct {
	V T
	// At is the event time of the record, or the watermark.
	At   int64
	wm   bool
	gate *Gate
}

// R returns an item for the record v with the event time at.
func R[T any](v T, at int64) Item[T] { return Item[T]{V: v, At: at} }

// WM returns an item for the watermark at.
func WM[T any](at int64) Item[T] { return Item[T]{At: at, wm: true} }

// Script adds a source that emits the items in order; each watermark is emitted before the next
// record. One subtask reads it, regardless of the job's parallelism.
func Script[T any](j *stream.Job, id string, items ...Item[T]) stream.Stream[T] {
	return read(j, id, 0, [][]Item[T]{items}, stream.Parallelism(1))
}

// backendVariable is an environment variable. If it is "lsm", jobs that do not choose a backend use
// the LSM backend with almost no memory.
const backendVariable = "WEIR_TEST_STATE_BACKEND"

const backfillPrefix = "backfill-"

// Backfill is Script for a source whose old records must count. The first restore with that id discards event time, as a
// new value of snapshot.DiscardEventTimeKey does.
func Backfill[T any](j *stream.Job, id string, items ...Item[T]) stream.Stream[T] {
	return Script(j, backfillPrefix+id, items...)
}

// Job builds a runnable job. Settings that o leaves unset are taken from the job's code.
func Job(t testing.TB, o local.Options, build func(*stream.Job)) *local.Job {
	t.Helper()
	j := stream.NewJob("test")
	build(j)
	g, err := j.Build()
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range g.Nodes {
		n.Failures.LogContent = true // Tests check the keys in messages. internal/tests/reports checks the default.
		if n.Role == graph.Source && strings.HasPrefix(n.ID, backfillPrefix) {
			g.DiscardLabel = n.ID
		}
	}
	code := j.Options()
	if o.Parallelism == 0 {
		o.Parallelism = code.Parallelism
	}
	if o.Checkpoint == (checkpoint.Options{}) {
		o.Checkpoint = code.Checkpoint
	}
	if o.Restart == nil {
		o.Restart = code.Restart
	}
	if o.MaxParallelism == 0 {
		o.MaxParallelism = code.MaxParallelism
	}
	if o.RuntimeMode == "" {
		o.RuntimeMode = code.RuntimeMode
	}
	if o.StateBackend == "" && os.Getenv(backendVariable) == string(local.LSM) {
		o.StateBackend = local.LSM
		o.LSMMemory = cmp.Or(o.LSMMemory, 1000)
		o.LSMDir = t.TempDir()
	}
	job, err := local.New(g, o)
	if err != nil {
		t.Fatal(err)
	}
	return job
}

// Run runs a job to completion. It does not restart the job unless o.Restart is set.
func Run(t testing.TB, o local.Options, build func(*stream.Job)) *local.Job {
	t.Helper()
	if o.Restart == nil {
		o.Restart = checkpoint.None{}
	}
	job := Job(t, o, build)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := job.Run(ctx); err != nil {
		t.Fatal(err)
	}
	return job
}

// StopAtGate runs a job until a source reaches the gate, stops it with a savepoint and returns the
// savepoint's path. Checkpoints are kept in memory unless o has a directory for them.
func StopAtGate(t testing.TB, o local.Options, gate *Gate, build func(*stream.Job)) string {
	t.Helper()
	if o.Checkpoint.Dir == "" {
		o.Checkpoint.Dir = checkpoint.Memory
	}
	job, done := Job(t, o, build), make(chan error, 1)
	go func() { done <- job.Run(t.Context()) }()
	select {
	case <-gate.Reached():
	case err := <-done:
		t.Fatalf("the job ended before the gate: %v", err)
	}
	path, err := job.StopWithSavepoint(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	return path
}
