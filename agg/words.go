package agg

import (
	"encoding/binary"
	"math"
)

// These functions read and write the numbers in flat accumulators.

func u64(b []byte, off int) uint64       { return binary.LittleEndian.Uint64(b[off:]) }
func setU64(b []byte, off int, v uint64) { binary.LittleEndian.PutUint64(b[off:], v) }
func f64(b []byte, off int) float64      { return math.Float64frombits(u64(b, off)) }

func setF64(b []byte, off int, v float64) { setU64(b, off, math.Float64bits(v)) }
