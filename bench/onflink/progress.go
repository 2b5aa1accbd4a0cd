package main

import (
	"fmt"
	"os"
	"path/filepath"
	"sort"
	"strings"
)

// mark is a line of a progress file: the Unix time in microseconds, the number of records that the
// subtask has counted, and the sum of the counts that it has stored.
type mark struct{ at, records, sum int64 }

// progress holds the marks of each subtask. The last mark of a subtask is from its shutdown.
type progress [][]mark

func readProgress(dir string) (progress, error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	if len(files) != parallelism {
		return nil, fmt.Errorf("%d subtasks have reported, not %d", len(files), parallelism)
	}
	p := make(progress, len(files))
	for i, f := range files {
		text, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(string(text)) {
			var m mark
			if _, err := fmt.Sscan(line, &m.at, &m.records, &m.sum); err != nil {
				return nil, fmt.Errorf("progress file %s: %w", f.Name(), err)
			}
			p[i] = append(p[i], m)
		}
		if len(p[i]) < 3 {
			return nil, fmt.Errorf("progress file %s has only %d lines", f.Name(), len(p[i]))
		}
	}
	return p, nil
}

// verify returns an error unless the job has counted each of its records once, under the right key.
func (p progress) verify(records int64) error {
	var got, want mark
	for _, marks := range p {
		last := marks[len(marks)-1]
		got.records, got.sum = got.records+last.records, got.sum+last.sum
	}
	counts := make([]int32, keys)
	for ; want.records < records; want.records++ {
		n := &counts[keyOf(want.records)]
		*n++
		want.sum += int64(*n)
	}
	if got != want {
		return fmt.Errorf("the job counted %d records with the sum %d, not %d with the sum %d", got.records, got.sum, want.records, want.sum)
	}
	return nil
}

// steady returns the period in which all subtasks have counted a third of their records and none has
// written its last regular mark.
func (p progress) steady() (from, to int64) {
	to = p[0][len(p[0])-2].at
	for _, marks := range p {
		from, to = max(from, marks[len(marks)/3].at), min(to, marks[len(marks)-2].at)
	}
	return from, to
}

// recordsAt interpolates the number of records at a time within the steady period.
func (p progress) recordsAt(at int64) (records float64) {
	for _, marks := range p {
		i := sort.Search(len(marks)-1, func(i int) bool { return marks[i].at > at })
		a, b := marks[i-1], marks[i]
		records += float64(a.records) + float64(b.records-a.records)*float64(at-a.at)/float64(max(1, b.at-a.at))
	}
	return records
}
