//go:build unix && (long || killpoints)

package killmatrix

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const markerName = "_SUCCESS"

func isMarker(path string) bool     { return filepath.Base(path) == markerName }
func isFolderNote(path string) bool { return strings.HasSuffix(path, ".weir-folder") }
func isCommitNote(path string) bool { return strings.HasSuffix(path, ".weir-commit") }

// observeMarkers checks that no folder gains a file after its marker was first seen. No record of the job is late.
func (o fileOutput) observeMarkers(sink string) {
	o.Helper()
	_, hidden := o.list(sink)
	visible, _ := o.list(sink) // A process may be running, so the files are listed after the markers.
	files := map[string]int{}
	for _, path := range visible {
		files[filepath.Dir(path)]++
	}
	for _, path := range hidden {
		if !isMarker(path) {
			continue
		}
		folder := filepath.Dir(path)
		if before, seen := o.marked[folder]; files[folder] == 0 || seen && files[folder] != before {
			o.Errorf("%s had %d files with its marker, and now has %d", folder, before, files[folder])
		}
		o.marked[folder] = files[folder]
	}
}

// wantAllMarked checks the markers of a job that has finished.
func (o fileOutput) wantAllMarked() {
	o.Helper()
	for _, sink := range []string{"numbered", "totals"} {
		o.observeMarkers(sink)
		visible, hidden := o.list(sink)
		for _, path := range visible {
			if _, err := os.Stat(filepath.Join(filepath.Dir(path), markerName)); err != nil {
				o.Errorf("a folder lacks its marker: %v", err)
			}
		}
		if i := slices.IndexFunc(hidden, isFolderNote); i >= 0 {
			o.Errorf("the note %s is left", hidden[i])
		}
	}
}
