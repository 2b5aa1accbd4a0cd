//go:build !cgo

package lsm

// pebbleCost is the number of bytes of process memory per byte that Pebble allocates. Without cgo
// Pebble allocates on the Go heap, which grows to twice its live size before it is collected.
const pebbleCost = 2
