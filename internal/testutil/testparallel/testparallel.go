// Package testparallel raises the number of tests that run at once in a package whose
// tests mostly wait, for example for a timeout or a child process. The default of go
// test is the number of processors, which suits only tests that compute.
package testparallel

import (
	"flag"
	"runtime"
	"strconv"
)

// AtLeast raises the default of the -parallel flag to n. Call it from TestMain before
// the flags are parsed, so that a value on the command line takes precedence.
func AtLeast(n int) {
	if err := flag.Set("test.parallel", strconv.Itoa(max(n, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err) // The flag exists in every test binary.
	}
}
