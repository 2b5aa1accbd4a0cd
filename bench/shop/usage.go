package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strings"
	"syscall"
	"time"
)

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // The arguments are valid.
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// peakMemory returns the largest resident size in bytes on Linux, and 0 elsewhere.
func peakMemory() (bytes int64) {
	status, _ := os.ReadFile("/proc/self/status")
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(peak, &bytes)
	return bytes << 10
}

// profiled calls run, and writes the profiles of a phase if the flags ask for them. Only the CPU profile excludes the
// earlier phases of the process.
func profiled(s settings, phase string, run func() error) error {
	if s.profiles == "" {
		return run()
	}
	if err := os.MkdirAll(s.profiles, 0o755); err != nil {
		return err
	}
	kinds := []string{"heap"}
	if s.contention {
		kinds = append(kinds, "mutex", "block")
		runtime.SetMutexProfileFraction(1)
		runtime.SetBlockProfileRate(int(10 * time.Microsecond))
	}
	write := func(kind string, fill func(*os.File) error) error {
		f, err := os.Create(filepath.Join(s.profiles, phase+"."+kind))
		if err != nil {
			return err
		}
		return errors.Join(fill(f), f.Close())
	}
	err := write("cpu", func(f *os.File) error {
		if err := pprof.StartCPUProfile(f); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
		return run()
	})
	runtime.GC() // The heap profile shows the last collection.
	for _, kind := range kinds {
		err = errors.Join(err, write(kind, func(f *os.File) error { return pprof.Lookup(kind).WriteTo(f, 0) }))
	}
	return err
}
