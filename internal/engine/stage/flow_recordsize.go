package stage

import "reflect"

// sampleEvery is the number of records from which a batch is sampled again.
const sampleEvery = 64

// recordSize estimates the memory of a task's input records from samples.
type recordSize struct {
	// bytes is the average, or 0 before the first batch.
	bytes float64
	// skip is the number of records until the next sample.
	skip   int
	shared sharedValues
	// parts has the result of partsOfRecord for the type of each input.
	parts map[reflect.Type][]sizedPart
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
		size += float64(s.shared.measure(s.partsOf(t.Reflect), b, b.Len()/2))
	}
	if s.bytes == 0 {
		s.bytes = size
	}
	// A moving average keeps one unusual record from resizing the queues at once.
	s.bytes += (size - s.bytes) / 8
}

func (s *recordSize) partsOf(t reflect.Type) []sizedPart {
	parts, ok := s.parts[t]
	if !ok {
		if s.parts == nil {
			s.parts = map[reflect.Type][]sizedPart{}
		}
		parts = partsOfRecord(t)
		s.parts[t] = parts
	}
	return parts
}
