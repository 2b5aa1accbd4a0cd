//go:build !linux

package writeback

import "os"

// Start does nothing, because only Linux can start a transfer without waiting for it.
func Start(*os.File, int64, int64) {}
