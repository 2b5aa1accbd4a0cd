package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
)

// runIdle measures the job without changes.
func runIdle(ctx context.Context, s settings) (err error) {
	job, err := start(ctx, s, checkpoint.Options{Dir: s.dir, Interval: time.Second}, 0, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, job.Stop(ctx)) }()
	if _, err := job.awaitDigest(ctx); err != nil {
		return err
	}
	before := cpuTime()
	time.Sleep(s.idle)
	idleCPU := cpuTime() - before
	digest, err := job.awaitDigest(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	id, err := job.Checkpoint(ctx)
	if err != nil {
		return err
	}
	files, bytes, err := writtenFor(s.dir, id, began)
	if err != nil {
		return err
	}
	fmt.Printf("digest=%x rss=%dMB files=%d bytes=%d idle-cpu=%.1f%%\n", digest, peakMemory()>>20, files, bytes, 100*idleCPU.Seconds()/s.idle.Seconds())
	return nil
}

// writtenFor counts the files below dir that were written for a checkpoint, which was requested at a time.
func writtenFor(dir string, id int64, since time.Time) (files int, bytes int64, err error) {
	const clockTick = 10 * time.Millisecond // File times come from a coarse clock.
	err = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // An earlier checkpoint is being removed.
			return nil
		}
		if err == nil && strings.HasPrefix(info.Name(), "chk-") && info.IsDir() && info.Name() != fmt.Sprint("chk-", id) {
			return filepath.SkipDir
		}
		if err == nil && !info.IsDir() && info.ModTime().After(since.Add(-clockTick)) {
			files, bytes = files+1, bytes+info.Size()
		}
		return err
	})
	return files, bytes, err
}
