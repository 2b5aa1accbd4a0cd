package postgres

import (
	"encoding/json"
	"os"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/contract/prior"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestStoredTargetRows(t *testing.T) {
	data, err := os.ReadFile("testdata/target-rows-v1.json")
	expect.NoError(t, err)
	var rows []markerRow
	expect.NoError(t, json.Unmarshal(data, &rows))
	for table, want := range map[string][]prior.Commit{
		`"public"."orders"`: {{Lineage: "7291f27a9a8b9bb4", Checkpoint: 17}, {Lineage: "31ad690b6b2b3f4d", Checkpoint: 9, Bounded: true}},
		`"public"."other"`:  nil,
	} {
		var got []prior.Commit
		for _, row := range rows {
			commit, isCommit := row.commit("out")
			bounded, wrote := wroteTo(rows, targetPrefix(commit.Lineage, "out"), []string{table})
			if isCommit && wrote {
				commit.Bounded = bounded
				got = append(got, commit)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("table %s has the commits %v, want %v", table, got, want)
		}
	}
}
