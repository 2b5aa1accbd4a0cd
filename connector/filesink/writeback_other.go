//go:build !linux

package filesink

import "os"

// startWriteback does nothing, because only Linux can start a transfer without waiting for it.
func startWriteback(*os.File, int64, int64) {}
