package main

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// tick is the unit of the CPU times in /proc, in microseconds.
const tick = 10_000

// sample holds the CPU times at one moment. All times are in microseconds.
type sample struct {
	at int64
	// processes holds the measured processes by their ids.
	processes map[int]process
	// busy is the CPU time of the whole machine, including the time that its hypervisor has taken.
	busy int64
}

type process struct {
	parent int
	cpu    int64
	jvm    bool
}

// takeSample measures the processes roots and their descendants.
func takeSample(roots []int) (sample, error) {
	s := sample{at: time.Now().UnixMicro(), processes: map[int]process{}}
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return s, fmt.Errorf("the benchmark needs Linux: %w", err)
	}
	var user, nice, system, idle, wait, irq, softIRQ, steal int64
	if _, err := fmt.Sscanf(string(stat), "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &wait, &irq, &softIRQ, &steal); err != nil {
		return s, fmt.Errorf("/proc/stat: %w", err)
	}
	s.busy = (user + nice + system + irq + softIRQ + steal) * tick
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return s, err
	}
	all := map[int]process{}
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			all[pid] = readProcess(e.Name())
		}
	}
	for pid, p := range all {
		ancestor := pid
		for ancestor != 0 && !slices.Contains(roots, ancestor) {
			ancestor = all[ancestor].parent
		}
		if ancestor != 0 {
			s.processes[pid] = p
		}
	}
	return s, nil
}

// readProcess returns the zero value for a process that has ended.
func readProcess(pid string) process {
	data, _ := os.ReadFile("/proc/" + pid + "/stat")
	text := string(data)
	fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
	if len(fields) < 13 {
		return process{}
	}
	number := func(i int) int64 { n, _ := strconv.ParseInt(fields[i], 10, 64); return n }
	return process{parent: int(number(1)), cpu: (number(11) + number(12)) * tick, jvm: strings.Contains(text, "(java)")}
}

// cpuSince returns the CPU time of the measured processes since an earlier sample, and the JVMs' part of it.
func (s sample) cpuSince(earlier sample) (total, jvm int64) {
	for pid, p := range s.processes {
		used := p.cpu - earlier.processes[pid].cpu
		total += used
		if p.jvm {
			jvm += used
		}
	}
	return total, jvm
}
