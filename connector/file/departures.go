package file

// move is a remembered content that is listed with another time or path.
type move struct {
	from fileRecord
	to   Info
}

// departures finds the contents of departed records among the files that have arrived.
//
// Equal content under a new path is not enough for a rename, because a producer may write the same records again. The old
// path must have lost the content, and the time must fit.
type departures struct {
	// byPath holds the records that no file has matched yet.
	byPath map[int64]fileRecord
	// byIdentity holds the paths of all records.
	byIdentity map[identity][]int64
	// versions holds the identities without their content.
	versions map[identity]bool
	// copies is true if a rename is a copy with a new time, followed by a deletion, as in an object storage.
	copies bool
}

// identity is what a rename keeps.
type identity struct{ size, modified, content int64 }

func newDepartures(diff difference, copies bool) *departures {
	d := &departures{byPath: map[int64]fileRecord{}, byIdentity: map[identity][]int64{}, versions: map[identity]bool{}, copies: copies}
	add := func(id identity, path int64) {
		d.byIdentity[id] = append(d.byIdentity[id], path)
		id.content = 0
		d.versions[id] = true
	}
	for _, r := range diff.departed {
		if r.size == 0 { // All empty files are alike.
			continue
		}
		d.byPath[r.path] = r
		add(identity{r.size, r.modified, r.content}, r.path)
		if isUnique := r.content != 0 && diff.holders[r.content] == 1; copies && isUnique {
			add(identity{size: r.size, content: r.content}, r.path)
		}
	}
	return d
}

// mayHave reports whether match needs the digest of a file.
func (d *departures) mayHave(f Info) bool {
	own, known := d.byPath[pathDigest(f.Path)]
	return known && own.size == f.Size || d.versions[identity{size: f.Size, modified: nanosOf(f.ModTime)}] || d.versions[identity{size: f.Size}]
}

// match divides the arrivals into departed contents and others. Each record matches at most once.
func (d *departures) match(arrivals []arrival) (moved []move, others []arrival) {
	take := func(r fileRecord, a arrival) {
		delete(d.byPath, r.path)
		r.content = a.content
		moved = append(moved, move{r, a.Info})
	}
	var elsewhere []arrival
	for _, a := range arrivals {
		if own := d.byPath[pathDigest(a.Path)]; a.content != 0 && own.content == a.content && own.size == a.Size {
			take(own, a)
		} else {
			elsewhere = append(elsewhere, a)
		}
	}
	for _, a := range elsewhere {
		if r, found := d.renamedTo(a); found {
			take(r, a)
		} else {
			others = append(others, a)
		}
	}
	return moved, others
}

// renamedTo returns the record of a file's former path.
func (d *departures) renamedTo(a arrival) (fileRecord, bool) {
	if a.content == 0 {
		return fileRecord{}, false
	}
	id := identity{a.Size, nanosOf(a.ModTime), a.content}
	for paths := d.byIdentity[id]; len(paths) > 0; paths = paths[1:] {
		d.byIdentity[id] = paths[1:]
		if r, unmatched := d.byPath[paths[0]]; unmatched {
			return r, true
		}
	}
	// The other two cases have less evidence, so the record must also be the only one, and have left at the right time.
	id.content = 0
	if r, found := d.only(id); found && r.missingSince == 0 {
		return r, true
	}
	r, found := d.only(identity{size: a.Size, content: a.content})
	leftAfterCopy := r.missingSince == 0 || r.missingSince > a.ModTime.Unix()
	return r, d.copies && found && leftAfterCopy
}

// only returns the record with an identity, if there is exactly one and it is unmatched.
func (d *departures) only(id identity) (r fileRecord, found bool) {
	if paths := d.byIdentity[id]; len(paths) == 1 {
		r, found = d.byPath[paths[0]]
	}
	return r, found
}
