package command

import (
	"os"
	"path/filepath"
	"testing"
)

func TestRegroupLiftsTheRefusalOfAHigherParallelism(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv(jobVariable, "same")
	from, to := savedVisits(t, false), filepath.Join(t.TempDir(), "new", "wider")
	weir(t, "", "check", program, "-s", from, "--", "-p", "160").
		want(t, exitFailed, "weir regroup PATH DIR --max-parallelism 256")
	weir(t, "", "regroup", from, to, "--max-parallelism", "256").want(t, exitDone, to)
	weir(t, "", "check", program, "-s", to, "--", "-p", "160").want(t, exitDone, "can restore")
	weir(t, "", "verify", to).want(t, exitDone, "1 entries")
	weir(t, "", "regroup", to, to+"2", "--max-parallelism=3", "--output", "json").want(t, exitDone, `"max_parallelism": 3`)

	weir(t, "", "regroup", from, from, "--max-parallelism", "8").want(t, exitFailed, "already holds a snapshot")
	weir(t, "", "regroup", t.TempDir(), to, "--max-parallelism", "8").want(t, exitFailed, "not a snapshot")
	weir(t, "", "regroup", from, to).want(t, exitUsage, "--max-parallelism N")
	for _, n := range []string{"0", "40000", "many"} {
		weir(t, "", "regroup", from, to, "--max-parallelism", n).want(t, exitUsage, "from 1 to 32768")
	}
}
