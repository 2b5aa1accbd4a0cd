package worker

import (
	"cmp"
	"os"
	"path/filepath"
)

// DefaultHeapMemory returns the bytes that the heap backend may use in a process with the given memory
// limit. If the limit is 0, which means unknown, the result is 0, which means unlimited.
func DefaultHeapMemory(limit int64) int64 { return limit / 4 * 3 }

// DefaultLSMMemory returns the bytes that the LSM backend uses in a process with the given memory
// limit: 40 percent, or 1 GiB if the limit is 0, which means unknown.
func DefaultLSMMemory(limit int64) int64 { return cmp.Or(limit/100*40, 1<<30) }

// DefaultLSMDir returns the directory for the LSM backend's working files.
func DefaultLSMDir() string { return filepath.Join(os.TempDir(), "weir-state") }
