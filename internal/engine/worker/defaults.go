package worker

import (
	"cmp"
	"os"
)

// DefaultHeapMemory returns the bytes that the heap backend may use in a process with the given memory
// limit. If the limit is 0, which means unknown, the result is 0, which means unlimited.
func DefaultHeapMemory(limit int64) int64 { return limit / 4 * 3 }

// DefaultLSMMemory returns the bytes that the LSM backend uses in a process with the given memory
// limit: 40 percent, or 1 GiB if the limit is 0, which means unknown. In a small process the result is
// lower, down to 10 percent, so that LSMProcessMemory leaves an eighth of the limit for Kafka sources.
func DefaultLSMMemory(limit int64) int64 {
	return cmp.Or(min(limit/100*40, max((limit-limit/8-LSMProcessMemory(0))/2, limit/10)), 1<<30)
}

// LSMProcessMemory returns the bytes within which a process stays whose LSM backend has a budget.
func LSMProcessMemory(budget int64) int64 { return 2*budget + 128<<20 }

// DefaultLSMDir returns the directory for the LSM backend's private folders. A common subdirectory would belong to
// the user who created it first.
func DefaultLSMDir() string { return os.TempDir() }
