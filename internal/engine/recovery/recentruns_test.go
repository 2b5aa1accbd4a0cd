package recovery

import "testing"

func TestRecentRuns(t *testing.T) {
	// Each letter is an earlier attempt: f has failed soon, l has failed after a long run, s has stopped, c has only
	// claimed the job, and o is omitted by the summary.
	for attempts, want := range map[string]int{"": 1, "f": 2, "s": 2, "fsf": 4, "fflf": 3, "fccf": 3, "of": 3, "fffffff": 5} {
		var records []Record
		own := Record{Kind: ClaimRecord, Attempt: 1}
		for _, letter := range attempts {
			count := map[rune]int{'c': 1, 'f': 2, 'l': 2, 's': 3}[letter]
			for _, kind := range []RecordKind{ClaimRecord, RestoredRecord, StoppedRecord}[:count] {
				records = append(records, Record{Kind: kind, Attempt: own.Attempt, Time: own.Time})
			}
			own.Attempt++
			own.Time += map[bool]int64{false: 1, true: 100}[letter == 'l']
		}
		h := newHistory(records)
		if got := h.recentRuns(own, own.Time+1, 100, 5); got != want {
			t.Errorf("%q: got %d runs, want %d", attempts, got, want)
		}
		if got := h.recentRuns(own, own.Time+100, 100, 5); got != 1 {
			t.Errorf("%q: got %d runs after a long run", attempts, got)
		}
	}
}
