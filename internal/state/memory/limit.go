package memory

import "github.com/weirstream/weir/internal/base/memlimit"

// Limit is [memlimit.Limit].
func Limit() int64 { return memlimit.Limit() }

// HardLimit is [memlimit.HardLimit].
func HardLimit() int64 { return memlimit.HardLimit() }

// Free is [memlimit.Free].
func Free() (bytes int64, known bool) { return memlimit.Free() }
