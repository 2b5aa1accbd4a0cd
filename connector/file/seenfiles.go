package file

import (
	"slices"
	"sync"
	"time"
)

// seenFiles distinguishes new files from files that were discovered before. It remembers a file while the file is listed,
// and for the time of Remember after that.
type seenFiles struct {
	// mu guards records, which a scan compares with its listing outside the enumerator's goroutine.
	mu      sync.Mutex
	records fileRecords
	// forgotten is nil unless the state had a horizon, and no listing has had a file since.
	forgotten *forgottenFiles
	// lacksNotes is true if the restored state did not record which versions were not read.
	lacksNotes bool
	// first is zero unless the source is bounded.
	first firstListing
}

// get returns the record with a pathDigest.
func (m *seenFiles) get(path int64) (r fileRecord, known bool) {
	m.update(path, func(found *fileRecord) { r, known = *found, true })
	return r, known
}

// update calls change with the record that has a pathDigest, if there is such a record.
func (m *seenFiles) update(path int64, change func(*fileRecord)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if i, found := m.records.search(path); found {
		change(&m.records[i])
	}
}

func (m *seenFiles) put(records ...fileRecord) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.records = m.records.with(records)
}

func (m *seenFiles) forget(selects func(fileRecord) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.records = slices.DeleteFunc(m.records, selects)
}

// queued reports whether this version of a file has been queued for reading.
func (m *seenFiles) queued(f Info) bool {
	r, known := m.get(pathDigest(f.Path))
	return known && r.hasVersionOf(f) && r.queued != 0
}

// noteUnread completes a restored state without notes. Such a state holds the newest version of a file even if only an
// older one is among the unfinished splits.
func (m *seenFiles) noteUnread(unfinished []Split) {
	if !m.lacksNotes {
		return
	}
	for _, s := range unfinished {
		m.update(pathDigest(s.Path), func(r *fileRecord) {
			if !r.hasVersionOf(s.Info) {
				r.queued = 0
			}
		})
	}
}

// difference is how a listing differs from the remembered files.
type difference struct {
	// arrived holds the files that are not remembered in their listed version, sorted by path.
	arrived []Info
	// departed holds the records whose version is not listed under their path, as they were before the listing. It
	// omits those that have the size of no arrived file.
	departed []fileRecord
	// holders counts the records that have the content of a departed record.
	holders map[int64]int
	// undigested holds the remembered files whose content is not known.
	undigested []Info
}

// compare returns the difference of a listing, and forgets the files that have been missing for too long.
func (m *seenFiles) compare(found []Info, c *sourceConfig, now time.Time) (d difference) {
	m.mu.Lock()
	defer m.mu.Unlock()
	listed := make([]bool, len(m.records))
	for _, f := range found {
		i, known := m.records.search(pathDigest(f.Path))
		if !known {
			d.arrived = append(d.arrived, f)
			continue
		}
		r := &m.records[i]
		listed[i], r.missingSince = true, 0
		switch {
		case r.queued == 0 && c.reread:
			d.arrived = append(d.arrived, f)
		case !r.hasVersionOf(f):
			d.arrived = append(d.arrived, f)
			d.departed = append(d.departed, *r)
		case r.content == 0:
			d.undigested = append(d.undigested, f)
		}
	}
	sizes := map[int64]bool{}
	for _, f := range d.arrived {
		sizes[f.Size] = true
	}
	kept := m.records[:0]
	for i, r := range m.records {
		if r.missingSince != 0 && now.Sub(time.Unix(r.missingSince, 0)) > c.remember {
			continue
		}
		if !listed[i] && sizes[r.size] {
			d.departed = append(d.departed, r)
		}
		if !listed[i] && r.missingSince == 0 {
			r.missingSince = now.Unix()
		}
		kept = append(kept, r)
	}
	m.records = kept
	d.holders = m.records.countContents(d.departed)
	return d
}
