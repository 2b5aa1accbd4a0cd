//go:build !unix

package lsm

import "math"

// descriptorLimit returns the number of files that the process may have open.
func descriptorLimit() int { return math.MaxInt32 }
