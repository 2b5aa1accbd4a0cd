//go:build long

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// setup is the configuration of all processes of a deployment.
type setup struct {
	backend     string
	parallelism int
}

var setups = []setup{{"heap", 1}, {"lsm", 2}, {"heap", 16}}

// wrongAfterDeployment has the destinations whose rows a release changes at each of its own deployments.
var wrongAfterDeployment = map[string][]string{"release-d5441e0d": {"expiries"}}

func TestRealUpgrade(t *testing.T) {
	dir := os.Getenv("WEIR_UPGRADE_JOBS")
	if dir == "" || os.Getenv("WEIR_POSTGRES") == "" {
		t.Skip("set WEIR_UPGRADE_JOBS and WEIR_POSTGRES, or run .ci/run upgrade")
	}
	checkout := filepath.Join(dir, "checkout")
	releases, err := filepath.Glob(filepath.Join(dir, "release-*"))
	if err != nil || len(releases) < 8 {
		t.Fatalf("%s has the releases %q (error: %v), want all since 95935b5f: run scripts/build-upgrade-jobs.sh with an empty directory", dir, releases, err)
	}
	for _, s := range scenarios {
		t.Run(s.job, func(t *testing.T) {
			t.Parallel()
			reference := deploy(t, s, setups[0])
			s.uninterrupted(reference, checkout)
			want := reference.output()
			for name, count := range s.rows {
				if len(want[name]) != count {
					t.Fatalf("an uninterrupted run leaves %d rows in %s, want %d", len(want[name]), name, count)
				}
			}
			for _, release := range releases {
				// This run shows that the output has only values which the release handles correctly.
				t.Run(filepath.Base(release)+"/uninterrupted", func(t *testing.T) {
					d := deploy(t, s, setups[0])
					s.uninterrupted(d, release)
					compare(t, d.output(), want)
				})
				for _, c := range setups {
					t.Run(fmt.Sprintf("%s/%s-%d", filepath.Base(release), c.backend, c.parallelism), func(t *testing.T) {
						d := deploy(t, s, c)
						s.upgraded(d, release, checkout, filepath.Join(dir, "redeployed"))
						compare(t, d.output(), want, wrongAfterDeployment[filepath.Base(release)]...)
					})
				}
			}
		})
	}
}

// compare reports the tables whose rows differ.
func compare(t *testing.T, got, want map[string][]string, except ...string) {
	t.Helper()
	for name := range want {
		missing, unexpected := without(want[name], got[name]), without(got[name], want[name])
		if len(missing)+len(unexpected) > 0 && !slices.Contains(except, name) {
			t.Errorf("%s lacks %d of its %d rows, such as %q, and has %d other rows, such as %q",
				name, len(missing), len(want[name]), missing[:min(2, len(missing))], len(unexpected), unexpected[:min(2, len(unexpected))])
		}
	}
}

// without returns the rows that remain when each element of removed removes one equal row.
func without(rows, removed []string) (rest []string) {
	counts := map[string]int{}
	for _, row := range removed {
		counts[row]++
	}
	for _, row := range rows {
		counts[row]--
		if counts[row] < 0 {
			rest = append(rest, row)
		}
	}
	return rest
}
