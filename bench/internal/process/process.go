// Package process measures the process of a benchmark.
package process

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"syscall"
	"time"
)

// Profile starts a CPU profile unless file is empty, and returns a function that stops the profile.
func Profile(file string) (stop func(), _ error) {
	if file == "" {
		return func() {}, nil
	}
	f, err := os.Create(file)
	if err != nil {
		return nil, err
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() { pprof.StopCPUProfile(); f.Close() }, nil
}

// CPUTime returns the sum of the user time and the system time.
func CPUTime() time.Duration {
	u := usage()
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// Written returns the bytes that the process has written to disk.
func Written() int64 { return usage().Oublock * 512 }

// PeakMemory returns the largest resident size in bytes.
func PeakMemory() int64 {
	// On Linux, Maxrss is at least the size of the parent process, such as "go run".
	if peak := statusBytes("VmHWM:"); peak > 0 {
		return peak
	}
	if runtime.GOOS == "darwin" {
		return usage().Maxrss
	}
	return usage().Maxrss << 10
}

// Memory returns the resident size in bytes on Linux, and 0 elsewhere.
func Memory() int64 { return statusBytes("VmRSS:") }

// statusBytes returns a size from the status of the process on Linux, and 0 elsewhere.
func statusBytes(label string) int64 {
	var kib int64
	status, _ := os.ReadFile("/proc/self/status")
	_, size, _ := strings.Cut(string(status), label)
	_, _ = fmt.Sscan(size, &kib)
	return kib << 10
}

// ResetPeakMemory returns unused memory to the system, and lowers the peak to the current size. Other
// systems than Linux keep the peak of the whole process.
func ResetPeakMemory() {
	debug.FreeOSMemory()
	_ = os.WriteFile("/proc/self/clear_refs", []byte("5"), 0)
}

func usage() (u syscall.Rusage) {
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // The arguments are valid.
	return u
}
