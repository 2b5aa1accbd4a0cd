package snapshot

// ListShare is a part of an operator state whose files have not been read.
type ListShare struct {
	// state has neither items nor files.
	state ListState
	runs  []itemRun
}

// itemRun stands for the items from first up to end of a file or, without a file, of inline.
type itemRun struct {
	file       ListFile
	inline     [][]byte
	first, end int
}

// WholeList returns the share with all items of l.
func WholeList(l ListState) ListShare {
	s := ListShare{state: PartOf(nil, l)}
	if len(l.Items) > 0 {
		s.runs = []itemRun{{inline: l.Items, end: len(l.Items)}}
	}
	for _, f := range l.Files {
		s.runs = append(s.runs, itemRun{file: f, end: f.Count})
	}
	return s
}

// Kind returns the kind of the state.
func (s ListShare) Kind() ListKind { return s.state.Kind }

// Files returns the names of the list files that Resolve needs.
func (s ListShare) Files() (names []string) {
	for _, r := range s.runs {
		if r.inline == nil {
			names = append(names, r.file.File)
		}
	}
	return names
}

// Resolve returns the state with the items of the share. itemsOf returns all items of a file. The error wraps
// ErrMalformed, and comes with a state without items.
func (s ListShare) Resolve(itemsOf func(file string) [][]byte) (ListState, error) {
	l := s.state
	for _, r := range s.runs {
		items := r.inline
		if items == nil {
			items = itemsOf(r.file.File)
			if len(items) != r.file.Count {
				return s.state, malformed("state %q: file %s has %d items, %s says %d",
					l.Name, r.file.File, len(items), MetadataName, r.file.Count)
			}
		}
		l.Items = append(l.Items, items[r.first:r.end]...)
	}
	return l, nil
}

func (s ListShare) len() (n int) {
	for _, r := range s.runs {
		n += r.end - r.first
	}
	return n
}

// slice returns the share with n items from the index first on.
func (s ListShare) slice(first, n int) ListShare {
	part := ListShare{state: s.state}
	for _, r := range s.runs {
		skipped := min(first, r.end-r.first)
		first -= skipped
		r.first += skipped
		r.end = min(r.end, r.first+n)
		n -= r.end - r.first
		if r.end > r.first {
			part.runs = append(part.runs, r)
		}
	}
	return part
}
