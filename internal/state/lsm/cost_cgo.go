//go:build cgo

package lsm

// pebbleCost is the number of bytes of process memory per byte that Pebble allocates.
const pebbleCost = 1
