package avroread

import "math"

// Validator returns a function that reports whether its argument is exactly one value of s. Unlike a Decoder, it
// needs no Go type. The function is safe for concurrent use.
func (s *Schema) Validator() func(src []byte) bool {
	m := newMeter(s.nodes)
	return func(src []byte) bool {
		w := walk{meter: m, src: src, checksRanges: true}
		return w.value(s.root, 0) && !w.corrupt && len(w.src) == 0
	}
}

// inRange reports whether a number is a value of an int, a long or an enum.
func inRange(n *node, v int64) bool {
	switch n.kind {
	case "int":
		return math.MinInt32 <= v && v <= math.MaxInt32
	case "enum":
		return 0 <= v && v < int64(len(n.symbols))
	}
	return true
}
