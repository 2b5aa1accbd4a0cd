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
	skip   int
	shared sharedValues
}

func (s *recordSize) observe(b *Rows) {
	s.skip -= b.Len()
	if s.skip > 0 || b.Len() == 0 {
		return
	}
	s.skip = sampleEvery
	t := b.Layout.Records
	// The added byte keeps the average above 0, which stands for no sample.
	size := float64(t.Size) + 1
	if t.Pointers {
		size += s.shared.measure(b, b.Len()/2)
	}
	if s.bytes == 0 {
		s.bytes = size
	}
	// A moving average keeps one unusual record from resizing the queues at once.
	s.bytes += (size - s.bytes) / 8
}

// measureRecord estimates the memory that record i refers to. shareOf returns the part of a large value that counts.
func measureRecord(b *Rows, i int, shareOf func(reflect.Value) float64) float64 {
	v := b.Val(i).Reflect(b.Layout.Records.Reflect).Elem()
	var target float64
	indirect := v.Kind() == reflect.Pointer && !v.IsNil()
	if indirect {
		v = v.Elem()
		target = float64(v.Type().Size())
	}
	_, counted := referencedBytes(v, sampleDepth, indirect, shareOf)
	return target + counted
}

// referencedBytes estimates all strings, slices and maps of v, and the part of them that counts for one record. It follows
// neither pointers nor interfaces, whose targets many records may share and other goroutines may change. If v itself is
// such a target, it skips unexported fields, which a lock may guard.
func referencedBytes(v reflect.Value, depth int, indirect bool, shareOf func(reflect.Value) float64) (all, counted float64) {
	switch kind := v.Kind(); {
	case depth == 0, indirect && !v.CanInterface():
	case kind == reflect.String:
		all = float64(v.Len())
		counted = all
	case kind == reflect.Slice && v.Len() > 0:
		// The first element stands for all, so that the cost of a sample does not depend on the length.
		n := float64(v.Len())
		element := float64(v.Type().Elem().Size())
		all, counted = referencedBytes(v.Index(0), depth-1, indirect, shareOf)
		all = n * (element + all)
		counted = n * (element + counted)
	case kind == reflect.Map:
		all = float64(v.Len()) * float64(v.Type().Key().Size()+v.Type().Elem().Size()+mapEntryBytes)
		counted = all
	case kind == reflect.Struct:
		for i := range v.NumField() {
			fieldAll, fieldCounted := referencedBytes(v.Field(i), depth-1, indirect, shareOf)
			all += fieldAll
			counted += fieldCounted
		}
		return all, counted // A struct has no memory of its own that records could share.
	}
	if all >= largeValue {
		counted = min(counted, all*shareOf(v))
	}
	return all, counted
}
