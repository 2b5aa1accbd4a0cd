// Package process measures the process of a benchmark.
package process

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strconv"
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
	if peak := statusBytes("self", "VmHWM:"); peak > 0 {
		return peak
	}
	if runtime.GOOS == "darwin" {
		return usage().Maxrss
	}
	return usage().Maxrss << 10
}

// Memory returns the resident size in bytes on Linux, and 0 elsewhere.
func Memory() int64 { return statusBytes("self", "VmRSS:") }

// PeakMemoryOf returns the largest resident size of another process in bytes on Linux, and 0 elsewhere.
func PeakMemoryOf(pid int) int64 { return statusBytes(strconv.Itoa(pid), "VmHWM:") }

// CPUTimeOf returns the CPU time of another process, in steps of 10 ms. It needs Linux.
func CPUTimeOf(pid int) (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, fmt.Errorf("read the CPU time of process %d, which needs Linux: %w", pid, err)
	}
	// The name of the command is in parentheses and can contain spaces. Eleven fields follow before the times.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	var user, system time.Duration
	_, err = fmt.Sscan(strings.Join(fields[min(11, len(fields)):], " "), &user, &system)
	return (user + system) * 10 * time.Millisecond, err
}

// statusBytes returns a size from the status of a process on Linux, and 0 elsewhere.
func statusBytes(pid, label string) int64 {
	var kib int64
	status, _ := os.ReadFile("/proc/" + pid + "/status")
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
