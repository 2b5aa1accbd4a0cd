package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// watchState samples the memory of a job's state. The result ends that, and returns the highest number of bytes.
func watchState(metrics prometheus.Gatherer) (peak func() int64) {
	stop, result := make(chan struct{}), make(chan int64)
	go func() {
		var most int64
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				most = max(most, stateBytes(metrics))
			case <-stop:
				result <- most
				return
			}
		}
	}()
	return func() int64 {
		close(stop)
		return <-result
	}
}

func stateBytes(metrics prometheus.Gatherer) int64 {
	families, _ := metrics.Gather() // It returns the other metrics in spite of an error.
	for _, f := range families {
		if f.GetName() == "weir_state_memory_bytes" {
			return int64(f.GetMetric()[0].GetGauge().GetValue())
		}
	}
	return 0
}

// measureState runs the same command on the heap backend, prints its line, and returns its state in MB. A process of
// its own keeps that run out of the peak memory.
func measureState() (mb int64, err error) {
	executable, err := os.Executable()
	if err != nil {
		return 0, err
	}
	cmd := exec.Command(executable,
		append(os.Args[1:], "-share=0", "-restart=false", "-backend=heap", "-cpuprofile=")...)
	cmd.Stderr = os.Stderr
	line, err := cmd.Output()
	if err != nil {
		return 0, fmt.Errorf("the run on heap: %w", err)
	}
	fmt.Print(string(line))
	_, state, _ := strings.Cut(string(line), " state=")
	if _, err := fmt.Sscanf(state, "%dMB", &mb); err != nil || mb == 0 {
		return 0, errors.New("the run on heap has measured no state; raise -records until it takes several seconds")
	}
	return mb, nil
}
