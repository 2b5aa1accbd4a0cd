package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/pprof"
	"slices"
	"strings"
	"time"
)

// lead runs the job through all ages, and prints a line for each. args are the flags, for the standby.
func (m *machine) lead(ctx context.Context, args []string, out io.Writer) (err error) {
	if m.input == "topics" || slices.ContainsFunc(m.shapes, func(s string) bool { return strings.HasPrefix(s, "kafka") }) {
		m.broker, err = startBroker(m.port)
		if err != nil {
			return err
		}
		defer m.broker.close()
		m.brokerAddress = m.broker.address()
	}
	stop, err := m.start(ctx, 2*time.Hour) // The steps take the checkpoints.
	if err != nil {
		return err
	}
	defer stop()
	m.gate.allow(m.keys)
	if err := m.checkpoint(ctx, m.keys); err != nil {
		return err
	}
	if m.isSlow {
		return m.measureSlow(ctx, out)
	}
	marks := io.Discard
	if m.standby {
		child, startErr := m.startStandby(args, out)
		if startErr != nil {
			return startErr
		}
		defer func() { err = errors.Join(err, child.stop()) }()
		marks = child.marks
	}
	var step int64
	for _, age := range m.ages {
		if err := m.growTo(ctx, step, age, marks, out); err != nil {
			return err
		}
		step = age
	}
	if m.input != "records" || m.standby {
		return nil
	}
	return m.measureRestart(ctx, out)
}

// growTo runs the steps from step to age, and prints what the last -over steps have cost.
func (m *machine) growTo(ctx context.Context, step, age int64, marks, out io.Writer) error {
	if err := m.runSteps(ctx, step, age-m.over); err != nil {
		return err
	}
	from := m.used()
	fmt.Fprint(marks, "<")
	var snapshot float64
	for step = age - m.over; step < age; step++ {
		if err := m.runStep(ctx, step); err != nil {
			return err
		}
		mb, _ := m.metric(snapshotMetric)
		snapshot += mb / float64(m.over)
	}
	u := m.used().since(from, m.over)
	fmt.Fprintf(out, "age=%-5d snapshot=%.2fMB %s | %s\n", age, snapshot, m.held(ctx), u)
	if m.standby {
		fmt.Fprintln(out, "  leader:", u.bill(m.pace))
	}
	fmt.Fprint(marks, ">")
	return m.writeProfile(age)
}

// runSteps runs the steps from first up to, but excluding, end.
func (m *machine) runSteps(ctx context.Context, first, end int64) error {
	for step := first; step < end; step++ {
		if err := m.runStep(ctx, step); err != nil {
			return err
		}
	}
	return nil
}

func (m *machine) runStep(ctx context.Context, step int64) error {
	if (step+1)%m.failEvery == 0 {
		if err := m.restart(); err != nil {
			return err
		}
	}
	if err := m.feed(ctx, step); err != nil {
		return err
	}
	return m.checkpoint(ctx, m.firstOf(step+1))
}

func (m *machine) measureRestart(ctx context.Context, out io.Writer) error {
	from := m.used()
	if err := m.restart(); err != nil {
		return err
	}
	if err := m.checkpoint(ctx, 0); err != nil {
		return err
	}
	u := m.used().since(from, 1)
	snapshot, _ := m.metric(snapshotMetric)
	fmt.Fprintf(out, "restart   snapshot=%.2fMB %s | %s\n", snapshot, m.held(ctx), u)
	return nil
}

func (m *machine) writeProfile(age int64) error {
	if m.profile == "" {
		return nil
	}
	f, err := os.Create(fmt.Sprint(m.profile, age))
	if err != nil {
		return err
	}
	return errors.Join(pprof.WriteHeapProfile(f), f.Close())
}
