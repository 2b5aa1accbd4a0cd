package scaling

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
)

func TestStepsEndWithAllCores(t *testing.T) {
	for highest, want := range map[int][]int{1: {1}, 4: {1, 2, 4}, 12: {1, 2, 4, 8, 12}} {
		if got := Steps(highest); !slices.Equal(got, want) {
			t.Errorf("%d cores: got %v, want %v", highest, got, want)
		}
	}
}

func TestSpeedUpComparesRunsOfOneRound(t *testing.T) {
	rates := []float64{1, 1.9, 4, 6, 2, 2.2} // The medians of the rates would give a speed-up of 1.1.
	var table strings.Builder
	err := Table(&table, 2, 3, func(int) (Run, error) {
		rate := rates[0]
		rates = rates[1:]
		return Run{Rate: rate * 1e6, CPUMicros: 3 / rate, PeakMB: 70}, nil
	})
	const want = "| 1 | 2.000 | 1.00 (1.00 to 1.00) | 1.500 | 70 |\n| 2 | 6.000 | 1.50 (1.10 to 1.90) | 0.500 | 70 |\n"
	if err != nil || !strings.HasSuffix(table.String(), want) {
		t.Errorf("got %v and\n%swant\n%s", err, &table, want)
	}
}

func TestDifferentResultsFail(t *testing.T) {
	err := Table(io.Discard, 4, 1, func(cores int) (Run, error) {
		return Run{Rate: 1, Results: fmt.Sprint("sum=", cores/4)}, nil
	})
	if err == nil || !strings.Contains(err.Error(), "on 4 cores are sum=1, but sum=0") {
		t.Errorf("got %v", err)
	}
}

func TestScanFindsAWholeWord(t *testing.T) {
	const line = "totals peak-cpu=9us/rec cpu=0.25us/rec\n"
	var cpu float64
	if err := Scan(line, "cpu=%fus/rec", &cpu); err != nil || cpu != 0.25 {
		t.Errorf("got %v, %v", cpu, err)
	}
	if err := Scan(line, "rate=%f/s", &cpu); err == nil {
		t.Error("a missing figure gave no error")
	}
}
