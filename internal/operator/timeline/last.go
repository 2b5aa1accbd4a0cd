package timeline

// Last returns the last record at or before a time, or nil if no record is that early. The position is undefined afterwards.
func (l *Timeline) Last(time int64) *Item {
	p := l.cur.P
	if !l.field.Has(p) {
		return l.lastOnDisk(time)
	}
	t := l.tree(p)
	if t.root == 0 {
		l.single[0] = t.single()
		return l.lastIn(l.single[:], 0, time)
	}
	return l.lastIn(nodeAt(l.cur.Arena, t.root).items(), t.height, time)
}

// lastIn is Last for the items of a node at a level of the tree.
func (l *Timeline) lastIn(items []Item, level uint32, time int64) *Item {
	if level == 0 {
		if i := after(items, time); i > 0 {
			return &items[i-1]
		}
		return nil
	}
	// The time of an item is only a lower bound of its child, so the record can be in the child before it.
	for i := after(items[1:], time); i >= 0; i-- {
		if it := l.lastIn(nodeAt(l.cur.Arena, items[i].block).items(), level-1, time); it != nil {
			return it
		}
	}
	return nil
}

// lastOnDisk searches by bisection, because rows can be read only forwards.
func (l *Timeline) lastOnDisk(time int64) *Item {
	last := l.First()
	// No record has a time after upper and up to time.
	for upper := time; last != nil && last.Time <= time; {
		next := l.Next()
		if next == nil || next.Time > time {
			return last
		}
		if next.Time == last.Time {
			last = next
			continue
		}
		middle := next.Time + int64(uint64(upper-next.Time)/2)
		if last = l.From(middle); last == nil || last.Time > time {
			upper = middle
			last = l.From(next.Time)
		}
	}
	return nil
}
