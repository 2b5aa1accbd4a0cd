//go:build long && !race

package scale

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

var (
	times = flag.Int("times", 1, "multiply the size of each scenario")
	// The test passes these flags to its child processes.
	childSize  = flag.Int("child.size", 0, "run the selected scenario at this size, in this process")
	childDir   = flag.String("child.dir", "", "the folder of that run")
	childInput = flag.String("child.input", "", "the result of the scenario's preparation")
)

const (
	// factor is the ratio of the two sizes.
	factor = 10
	// maxBytesRatio leaves room for sorting, and for maps and slices that have just doubled.
	maxBytesRatio = 2 * factor
	// maxBlockRatio is higher, because a single block has no constant part that would lower its ratio.
	maxBlockRatio = 4 * factor
	// A block counts only if it has more than this part of all statements that have run. Rarer blocks cost nothing,
	// and their counts depend on the order of the goroutines.
	minorShare = 0.05
	// allocatedFile is where a child process reports its allocated bytes.
	allocatedFile = "allocated"
)

// scenario is a job whose size is one number.
type scenario struct {
	name string
	// n is the smaller size.
	n int
	// prepare, if set, makes the input in the parent process, which is not measured. It returns trial.input.
	prepare func(t *testing.T, n int) string
	run     func(x *trial)
}

func TestCostFollowsSize(t *testing.T) {
	for _, s := range slices.Concat(sourceScenarios(), jobScenarios(), windowScenarios(), callerScenarios()) {
		t.Run(s.name, func(t *testing.T) {
			if *childSize > 0 {
				runAsChild(t, s)
				return
			}
			n := s.n * *times
			small, large := measure(t, s, n), measure(t, s, factor*n)
			t.Logf("%d: %s; %d: %s", n, small, factor*n, large)
			for _, fault := range excesses(small, large) {
				t.Error(fault)
			}
		})
	}
}

// cost is what one run has taken.
type cost struct {
	allocated float64
	// statements counts the statements that each block has run. It is empty without coverage.
	statements map[string]float64
}

func (c cost) total() (statements float64) {
	for _, n := range c.statements {
		statements += n
	}
	return statements
}

func (c cost) String() string {
	return fmt.Sprintf("%.0f MB, %.1f million statements", c.allocated/1e6, c.total()/1e6)
}

// excesses describes the costs that have grown too fast.
func excesses(small, large cost) (faults []string) {
	if ratio := large.allocated / small.allocated; ratio > maxBytesRatio {
		faults = append(faults, fmt.Sprintf("%d times the size allocates %.0f times the bytes", factor, ratio))
	}
	total := large.total()
	// A block that the smaller run has hardly reached is compared with a part of that run instead.
	least := minorShare * small.total() / factor
	for _, block := range slices.Sorted(maps.Keys(large.statements)) {
		share := large.statements[block] / total
		ratio := large.statements[block] / max(small.statements[block], least)
		if share > minorShare && ratio > maxBlockRatio {
			faults = append(faults, fmt.Sprintf("%s runs %.0f times as often, and is %.0f %% of all", block, ratio, 100*share))
		}
	}
	return faults
}

// measure runs the current subtest in a child process.
func measure(t *testing.T, s scenario, n int) cost {
	t.Helper()
	dir := t.TempDir()
	profile := filepath.Join(dir, "profile")
	only := "^" + strings.ReplaceAll(t.Name(), "/", "$/^") + "$"
	args := []string{"-test.run", only, "-test.timeout", "5m", "-child.size", strconv.Itoa(n), "-child.dir", dir}
	if s.prepare != nil {
		args = append(args, "-child.input", s.prepare(t, n))
	}
	counts := testing.CoverMode() == "count" || testing.CoverMode() == "atomic"
	if counts {
		args = append(args, "-test.coverprofile", profile)
	}
	if output, err := exec.CommandContext(t.Context(), os.Args[0], args...).CombinedOutput(); err != nil {
		t.Fatalf("at a size of %d: %v\n%.5000s", n, err, output)
	}
	var c cost
	_, err := fmt.Sscan(readFile(t, filepath.Join(dir, allocatedFile)), &c.allocated)
	expect.NoError(t, err)
	if counts {
		c.statements = parseProfile(t, readFile(t, profile))
	}
	return c
}

func runAsChild(t *testing.T, s scenario) {
	s.run(&trial{t: t, n: *childSize, dir: *childDir, input: *childInput})
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	text := strconv.FormatUint(stats.TotalAlloc, 10)
	expect.NoError(t, os.WriteFile(filepath.Join(*childDir, allocatedFile), []byte(text), 0o600))
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	expect.NoError(t, err)
	return string(content)
}

// parseProfile reads a coverage profile. After the mode, each line has a block, its statements and its runs.
func parseProfile(t *testing.T, profile string) map[string]float64 {
	t.Helper()
	_, lines, _ := strings.Cut(profile, "\n")
	counts := map[string]float64{}
	for line := range strings.Lines(lines) {
		var block string
		var statements, runs float64
		_, err := fmt.Sscan(line, &block, &statements, &runs)
		expect.NoError(t, err)
		counts[block] += statements * runs
	}
	return counts
}

func TestQuadraticCostsAreFound(t *testing.T) {
	small := cost{1e6, parseProfile(t, "mode: count\nlinear.go:1.1,2.2 3 1000\nscan.go:1.1,2.2 1 100\nrare.go:1.1,2.2 1 0\n")}
	large := cost{1e8, parseProfile(t, "mode: count\nlinear.go:1.1,2.2 3 10000\nscan.go:1.1,2.2 1 10000\nrare.go:1.1,2.2 1 99\n")}
	want := []string{
		"10 times the size allocates 100 times the bytes",
		"scan.go:1.1,2.2 runs 100 times as often, and is 25 % of all",
	}
	if got := excesses(small, large); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
