package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/bench/internal/bucket"
	"github.com/weirstream/weir/bench/internal/process"
)

const (
	// The prices of one request in S3 Standard, in dollars. A listing costs as much as a write.
	writePrice, readPrice = 5e-6, 0.4e-6
	month                 = 30 * 24 * time.Hour

	snapshotMetric = "weir_operator_state_bytes"
	memoryMetric   = "weir_state_memory_bytes"
)

// traffic counts the requests and the bytes of a process.
type traffic struct{ puts, lists, gets, up, down atomic.Int64 }

// Request ignores deletions, which are free.
func (t *traffic) Request(kind bucket.Request) {
	switch kind {
	case bucket.Put, bucket.Part:
		t.puts.Add(1)
	case bucket.List:
		t.lists.Add(1)
	case bucket.Get:
		t.gets.Add(1)
	}
}

func (t *traffic) Upload(bytes int)   { t.up.Add(int64(bytes)) }
func (t *traffic) Download(bytes int) { t.down.Add(int64(bytes)) }

// usage is what a process has used, in requests, bytes and seconds.
type usage struct{ puts, lists, gets, up, down, cpu, wall float64 }

func (m *machine) used() usage {
	t := &m.traffic
	return usage{
		puts: float64(t.puts.Load()), lists: float64(t.lists.Load()), gets: float64(t.gets.Load()),
		up: float64(t.up.Load()), down: float64(t.down.Load()),
		cpu: process.CPUTime().Seconds(), wall: float64(time.Now().UnixMilli()) / 1e3,
	}
}

// since returns the mean usage of the steps after from.
func (u usage) since(from usage, steps int64) usage {
	n := float64(steps)
	return usage{
		puts: (u.puts - from.puts) / n, lists: (u.lists - from.lists) / n, gets: (u.gets - from.gets) / n,
		up: (u.up - from.up) / n, down: (u.down - from.down) / n,
		cpu: (u.cpu - from.cpu) / n, wall: (u.wall - from.wall) / n,
	}
}

func (u usage) String() string {
	return fmt.Sprintf("put=%.1f list=%.1f get=%.1f up=%.3fMB down=%.3fMB cpu=%.1fms wall=%.0fms",
		u.puts, u.lists, u.gets, u.up/1e6, u.down/1e6, u.cpu*1e3, u.wall*1e3)
}

// bill prices a month of steps that each take pace and use u.
func (u usage) bill(pace time.Duration) string {
	steps := month.Seconds() / pace.Seconds()
	dollars := (u.puts+u.lists)*writePrice + u.gets*readPrice
	return fmt.Sprintf("requests=$%.2f traffic=%.2fTB cores=%.3f",
		dollars*steps, (u.up+u.down)*steps/1e12, u.cpu/pace.Seconds())
}

// stored returns the number and the size of the files below dir.
func stored(dir string) (files int, mb float64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			if info, err := d.Info(); err == nil {
				files++
				mb += float64(info.Size()) / 1e6
			}
		}
		return nil
	})
	return files, mb
}

// metric returns the sum of a gauge in MB, and the number of all series.
func (m *machine) metric(name string) (mb float64, series int) {
	families, _ := m.registry.Gather() // After an error, it returns the families that it has gathered.
	for _, f := range families {
		series += len(f.Metric)
		if f.GetName() != name {
			continue
		}
		for _, one := range f.Metric {
			mb += one.GetGauge().GetValue() / 1e6
		}
	}
	return mb, series
}

// held describes what the process holds now.
func (m *machine) held(ctx context.Context) string {
	runtime.GC() // Pools are empty only after a second collection.
	debug.FreeOSMemory()
	var mem runtime.MemStats
	runtime.ReadMemStats(&mem)
	fds, _ := os.ReadDir("/proc/self/fd")
	state, series := m.metric(memoryMetric)
	files, mb := stored(m.inBucket("checkpoints"))
	staged, _ := stored(m.inBucket("out/_weir"))
	localFiles, localMB := stored(m.local)
	text := fmt.Sprintf("state=%.1fMB rss=%dMB heap=%.1fMB goroutines=%d fds=%d series=%d",
		state, process.Memory()/1e6, float64(mem.HeapAlloc)/1e6, runtime.NumGoroutine(), len(fds), series)
	text += fmt.Sprintf(" storage=%d/%.1fMB local=%d/%.1fMB", files+staged, mb, localFiles, localMB)
	if m.broker != nil {
		ids, _ := m.broker.admin.ListTransactions(ctx, nil, nil)
		text += fmt.Sprint(" transactional-ids=", len(ids))
	}
	return text
}
