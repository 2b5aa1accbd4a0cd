package keygroup

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// timeSize is eight bytes of seconds since the Unix epoch and four of nanoseconds, as in codec.Time.
const timeSize = 12

// Normalizer returns a function that sets the times in a key of type t to UTC, without a reading of the
// monotonic clock. Decoded keys have that form, in which == compares instants. The result is nil if t has no
// time or cannot be a key.
func Normalizer(t reflect.Type) func(key erased.Ref) {
	p, err := newPlan(t)
	if err != nil {
		return nil
	}
	var offsets []uintptr
	for _, s := range p.steps {
		if s.op == opTime {
			offsets = append(offsets, s.off)
		}
	}
	if offsets == nil {
		return nil
	}
	return func(key erased.Ref) {
		for _, off := range offsets {
			at := (*time.Time)(unsafe.Add(key.Raw(t), off))
			*at = at.UTC()
		}
	}
}

func appendTime(dst []byte, t *time.Time) []byte {
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(dst, uint64(t.Unix())), uint32(t.Nanosecond()))
}

func loadTime(t *time.Time, src []byte) error {
	nanos := binary.LittleEndian.Uint32(src[8:])
	if nanos >= 1e9 {
		return fmt.Errorf("a time has %d nanoseconds", nanos)
	}
	*t = time.Unix(int64(binary.LittleEndian.Uint64(src)), int64(nanos)).UTC()
	return nil
}
