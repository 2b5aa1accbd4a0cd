package jointest

// Interval follows Flink for the inner join: each record has a timer that removes it.
type Interval struct {
	Lower, Upper int64
	Outer        [2]bool
	records      []*buffered
}

type buffered struct {
	Record
	input            int
	due              int64
	matched, expired bool
}

// Push implements Model.
func (m *Interval) Push(input int, v Record, wm int64) (results []Result, late bool) {
	if v.At < wm {
		return nil, true
	}
	isOuter := m.Outer != [2]bool{}
	own := &buffered{Record: v, input: input, due: v.At + max(0, []int64{m.Upper, -m.Lower}[input])}
	if isOuter {
		own.due++
	}
	for _, other := range m.records {
		a, b := own, other
		if input == 1 {
			a, b = b, a
		}
		if other.input != input && (isOuter || !other.expired) && a.Key == b.Key && a.At+m.Lower <= b.At &&
			b.At <= a.At+m.Upper {
			a.matched, b.matched = true, true
			results = append(results, Result{&a.Record, &b.Record, max(a.At, b.At)})
		}
	}
	m.records = append(m.records, own)
	return results, false
}

// Advance implements Model.
func (m *Interval) Advance(_, to int64) (results []Result) {
	for _, v := range m.records {
		if v.expired || v.due > to {
			continue
		}
		v.expired = true
		if m.Outer[v.input] && !v.matched {
			var pair [2]*Record
			pair[v.input] = &v.Record
			results = append(results, Result{pair[0], pair[1], v.due})
		}
	}
	return results
}

// Keys implements Model.
func (m *Interval) Keys(int64) (keys []int64) {
	for _, v := range m.records {
		if !v.expired {
			keys = append(keys, v.Key)
		}
	}
	return keys
}
