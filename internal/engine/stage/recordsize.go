package stage

import "reflect"

const (
	// sampleEvery is the number of records from which a batch is sampled again.
	sampleEvery = 64
	// sampleDepth bounds the nesting that a sample follows, because a slice can contain itself.
	sampleDepth = 6
	// mapEntryBytes is assumed for what an entry of a map refers to.
	mapEntryBytes = 32
)

// recordSize estimates the memory of a task's input records from samples.
type recordSize struct {
	// bytes is the average, or 0 before the first batch.
	bytes float64
	// skip is the number of records until the next sample.
	skip int
}

func (s *recordSize) observe(b *Rows) {
	s.skip -= b.Len()
	if s.skip > 0 || b.Len() == 0 {
		return
	}
	s.skip = sampleEvery
	t := b.Layout.Records
	size := float64(t.Size) + 1
	if t.Pointers {
		v := b.Val(b.Len() / 2).Reflect(t.Reflect).Elem()
		shared := v.Kind() == reflect.Pointer && !v.IsNil()
		if shared {
			v = v.Elem()
			size += float64(v.Type().Size())
		}
		size += referencedBytes(v, sampleDepth, shared)
	}
	if s.bytes == 0 {
		s.bytes = size
	}
	s.bytes += (size - s.bytes) / 8
}

// referencedBytes estimates the strings, slices and maps of v. It follows neither pointers nor interfaces, whose targets
// many records may share and other goroutines may change. If v itself is shared, it skips unexported fields, which a
// lock may guard.
func referencedBytes(v reflect.Value, depth int, shared bool) (bytes float64) {
	switch kind := v.Kind(); {
	case depth == 0, shared && !v.CanInterface():
	case kind == reflect.String:
		return float64(v.Len())
	case kind == reflect.Slice && v.Len() > 0:
		return float64(v.Len()) * (float64(v.Type().Elem().Size()) + referencedBytes(v.Index(0), depth-1, shared))
	case kind == reflect.Map:
		return float64(v.Len()) * float64(v.Type().Key().Size()+v.Type().Elem().Size()+mapEntryBytes)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			bytes += referencedBytes(v.Field(i), depth-1, shared)
		}
	}
	return bytes
}
