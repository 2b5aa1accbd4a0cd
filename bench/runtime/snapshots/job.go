package main

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/weirstream/weir/bench/internal/dist"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// control decides which keys the source generates. All source subtasks share it, and it outlives a
// restore. The source's own position does not matter, because any key may come at any time.
type control struct {
	keys int64
	// made counts the generated records.
	made atomic.Int64
	// set is the number of keys that are being updated, and base is the first of those keys.
	set, base atomic.Int64
	// drawn selects random keys instead of the set, with the skew in hot, a value of dist.Hot.
	drawn atomic.Bool
	hot   atomic.Uint64
	// script, if not nil, supplies the keys instead.
	script atomic.Pointer[script]
	// limit is the rate limit across all subtasks, used with -rate.
	limit *ratelimit.Rate
	// processed is closed when the first record has been processed.
	mu        sync.Mutex
	processed chan struct{}
}

// unlimited is a rate that no job reaches.
const unlimited = 1e12

func newControl(keys int64) *control {
	c := &control{keys: keys, limit: ratelimit.PerSecond(unlimited)}
	c.set.Store(keys)
	return c
}

// key returns the key of the next record. It returns each key once, and then cycles through the set
// or draws random keys. Consecutive keys are far apart.
func (c *control) key(int64) int64 {
	n := c.made.Add(1) - 1
	if s := c.script.Load(); s != nil {
		return s.next()
	}
	switch {
	case n < c.keys:
	case c.drawn.Load():
		n = dist.Key(dist.Mix64(uint64(n)), c.hot.Load(), uint64(c.keys))
	default:
		n = (c.base.Load() + n%c.set.Load()) % c.keys
	}
	return dist.Scattered(uint64(n), uint64(c.keys))
}

// first signals that a record has been processed.
func (c *control) first() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.processed != nil {
		close(c.processed)
		c.processed = nil
	}
}

// narrow keeps a count in an 8-byte value, and wide in a 100-byte value.
type narrow struct {
	n        state.Value[int64]
	c        *control
	signaled bool
}

type wide struct {
	v        state.Value[value]
	c        *control
	signaled bool
}

type value struct {
	N    int64
	Rest [92]byte
}

func (v *value) count(key int64) {
	if v.N == 0 { // bytes that cannot be compressed
		for i := 0; i+8 <= len(v.Rest); i += 8 {
			binary.LittleEndian.PutUint64(v.Rest[i:], dist.Mix64(uint64(key)^uint64(i)<<40))
		}
	}
	v.N++
}

func (w *narrow) Process(_ *stream.Ctx[int64, int64], _ int64) error {
	n, err := w.n.Get()
	if err != nil {
		return err
	}
	if !w.signaled {
		w.signaled = true
		w.c.first()
	}
	return w.n.Set(n + 1)
}

func (w *wide) Process(_ *stream.Ctx[int64, int64], key int64) error {
	v, err := w.v.Get()
	if err != nil {
		return err
	}
	if !w.signaled {
		w.signaled = true
		w.c.first()
	}
	v.count(key)
	return w.v.Set(v)
}

// running is a running job.
type running struct {
	job    *local.Job
	dir    string
	cancel context.CancelFunc
	ended  chan struct{}
	err    error
	first  chan struct{}
	// seen holds the files that earlier scans found.
	seen map[fileID]bool
}

var errFinished = errors.New("measurement finished")

// source generates records at full speed, or at the limit set by -rate.
func (f flags) source(j *stream.Job, c *control) stream.Stream[int64] {
	keys := datagen.Source(-1, c.key)
	if f.rate > 0 {
		return stream.From(j, "source", ratelimit.Limit(keys, c.limit))
	}
	return stream.From(j, "source", keys)
}

func start(ctx context.Context, f flags, c *control, parallelism int) (*running, error) {
	j := stream.NewJob("snapshots")
	j.Parallelism(parallelism)
	in := stream.KeyBy(f.source(j, c), func(k int64) int64 { return k })
	if f.valueBytes == 8 {
		stream.To(stream.Process(in, "count", func(r *state.Registry) *narrow {
			return &narrow{n: state.ValueIn[int64](r, "count"), c: c}
		}), "discard", connector.Discard[int64]())
	} else {
		stream.To(stream.Process(in, "count", func(r *state.Registry) *wide {
			return &wide{v: state.ValueIn[value](r, "count"), c: c}
		}), "discard", connector.Discard[int64]())
	}
	g, err := j.Build()
	if err != nil {
		return nil, err
	}
	o := local.Options{
		Parallelism: parallelism, Restart: checkpoint.None{}, StateBackend: local.Backend(f.backend), LSMDir: f.localDir, Logger: f.log, RestorePath: f.from,
		// The benchmark triggers the checkpoints itself.
		Checkpoint: checkpoint.Options{Interval: 1000 * time.Hour, Timeout: time.Hour, Dir: f.dir},
	}
	if f.backend == string(local.LSM) {
		o.LSMMemory = f.memory
	} else {
		o.HeapMemory = f.memory
	}
	r := &running{dir: f.dir, ended: make(chan struct{}), first: make(chan struct{}), seen: map[fileID]bool{}}
	if _, err := r.written(); err != nil { // exclude the existing files from later measurements
		return nil, err
	}
	if r.job, err = local.New(g, o); err != nil {
		return nil, err
	}
	c.mu.Lock()
	c.processed = r.first
	c.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	r.cancel = func() { cancel(errFinished) }
	go func() {
		defer close(r.ended)
		if err := r.job.Run(ctx); !errors.Is(err, errFinished) {
			r.err = err
		}
	}()
	return r, nil
}

// stop cancels the job without a final snapshot. The last checkpoint remains.
func (r *running) stop() error {
	r.cancel()
	<-r.ended
	return r.err
}

// await waits until the source has generated n more records, plus a margin that pushes them through
// the job.
func (r *running) await(c *control, n int64) error {
	return r.awaitMade(c, c.made.Load()+n+10_000)
}

func (r *running) awaitMade(c *control, n int64) error {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for c.made.Load() < n {
		select {
		case <-tick.C:
		case <-r.ended:
			return r.endedError()
		}
	}
	return nil
}

// endedError returns the error for a job that ended unexpectedly.
func (r *running) endedError() error {
	return errors.Join(errors.New("the job ended unexpectedly"), r.err)
}

func (r *running) awaitFirst() error {
	select {
	case <-r.first:
		return nil
	case <-r.ended:
		return r.endedError()
	}
}

// checkpoints measures a checkpoint for each percentage in -changed.
func (r *running) checkpoints(ctx context.Context, f flags, c *control) error {
	if f.sorted {
		return r.sortedCheckpoints(ctx, f, c)
	}
	changing := f.keys // number of keys that changed since the last checkpoint
	for _, percent := range f.changed {
		set := max(f.keys*int64(percent)/100, 1)
		c.set.Store(set)
		if f.moving || changing > set {
			if err := r.checkpointAfter(ctx, f, c, measurement{What: "checkpoint, getting there"}); err != nil {
				return err
			}
		}
		if err := r.checkpointAfter(ctx, f, c, measurement{What: "checkpoint", Changed: percent}); err != nil {
			return err
		}
		changing = set
	}
	return nil
}

// checkpointAfter takes a checkpoint when each key of the set has been updated.
func (r *running) checkpointAfter(ctx context.Context, f flags, c *control, m measurement) error {
	set := c.set.Load()
	if f.moving {
		c.base.Add(set)
	}
	begin := time.Now()
	if err := r.await(c, set); err != nil {
		return err
	}
	m.PerSecond = float64(set) / time.Since(begin).Seconds()
	return r.checkpoint(ctx, f, c, m)
}

// checkpoint takes a checkpoint and prints its cost.
func (r *running) checkpoint(ctx context.Context, f flags, c *control, m measurement) error {
	begin, made := time.Now(), c.made.Load()
	if _, err := r.job.Checkpoint(ctx); err != nil {
		return err
	}
	m.Seconds = time.Since(begin).Seconds()
	m.During = float64(c.made.Load()-made) / m.Seconds
	var err error
	if m.Written, err = r.written(); err != nil {
		return err
	}
	f.show(m)
	return nil
}

// fileID identifies a file, even if the file has two hard links or its inode number is reused.
type fileID struct {
	inode    uint64
	size     int64
	modified int64
}

// written returns the total size of the files that are new since the previous call.
func (r *running) written() (n int64, err error) {
	err = filepath.WalkDir(r.dir, func(_ string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // deleted meanwhile
		}
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		info, err := d.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		id := fileID{size: info.Size(), modified: info.ModTime().UnixNano()}
		if s, ok := info.Sys().(*syscall.Stat_t); ok {
			id.inode = s.Ino
		}
		if !r.seen[id] {
			r.seen[id] = true
			n += id.size
		}
		return nil
	})
	return n, err
}
