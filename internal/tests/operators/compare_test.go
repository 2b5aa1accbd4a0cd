package operators

import (
	"fmt"
	"slices"
	"testing"

	"github.com/weirstream/weir/streamtest"
)

// timed appends an event time to a result.
func timed(result string, at int64) string { return fmt.Sprint(result, " @", at) }

// takeTimed returns the new results with their event times.
func takeTimed(out *streamtest.Output[string]) (results []string) {
	for _, r := range out.TakeRecords() {
		results = append(results, timed(r.Value, r.Time.UnixMilli()))
	}
	return results
}

func sorted(results []string) []string { return slices.Sorted(slices.Values(results)) }

func sortedTexts(records []rec) (results []string) {
	for _, v := range records {
		results = append(results, v.describe())
	}
	return sorted(results)
}

// equal ends the test unless the slices are equal. It shows ten elements of each, from the first difference on.
func equal[T comparable](t *testing.T, what string, got []T, want ...T) {
	t.Helper()
	if slices.Equal(got, want) {
		return
	}
	i := 0
	for i < len(got) && i < len(want) && got[i] == want[i] {
		i++
	}
	t.Fatalf("%s: got %d, want %d; from the index %d on:\n got %#v\nwant %#v",
		what, len(got), len(want), i, got[i:min(i+10, len(got))], want[i:min(i+10, len(want))])
}
