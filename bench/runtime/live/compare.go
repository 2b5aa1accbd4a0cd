package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
)

// measureFunc makes one run.
type measureFunc func(context.Context, settings) (result, error)

// compare warms the broker and runs the rows of s. It writes a table to out, and each single run to progress.
func compare(ctx context.Context, s settings, measure measureFunc, out, progress io.Writer) error {
	rows, err := selectRows(s.rows, strings.FieldsFunc(s.variants, func(r rune) bool { return r == ',' }))
	if err != nil {
		return err
	}
	runWith := func(flags string) (result, error) {
		single, err := parse(slices.Concat(s.flags, strings.Fields(flags), []string{"-compare=false"}))
		if err != nil {
			return result{}, err
		}
		return measure(ctx, single)
	}
	if s.warmBroker > 0 {
		fmt.Fprintf(progress, "warming the broker for %v\n", s.warmBroker)
		// Transactions take the broker's JVM through the code of all rows.
		if _, err := runWith("-engine weir -exact -interval 100ms -warm 0s -for " + s.warmBroker.String()); err != nil {
			return fmt.Errorf("warm the broker: %w", err)
		}
	}
	fmt.Fprintln(out, "| Row | Variant | p50, ms | p99, ms | CPU, % | The broker's CPU, % | Peak memory, MB |")
	fmt.Fprintln(out, "|---|---|---|---|---|---|---|")
	for _, r := range rows {
		runs := map[string][]result{}
		for round := range s.pairs {
			for _, v := range r.variants() {
				figures, err := runWith(r.flags + " " + v.flags)
				if err != nil {
					return fmt.Errorf("row %s, variant %s: %w", r.name, v.name, err)
				}
				fmt.Fprintf(progress, "%s, %s, round %d: %v\n", r.name, v.name, round+1, figures)
				runs[v.name] = append(runs[v.name], figures)
			}
		}
		writeRow(out, r, runs)
	}
	return nil
}

// columns returns the figures of the table. A figure that was not measured is 0.
func (r result) columns() []float64 { return []float64{r.P50, r.P99, r.cpu, r.brokerCPU, r.memory} }

// writeRow writes a line for each variant, and a line of ratios for each pair of a subject and a baseline.
func writeRow(out io.Writer, r row, runs map[string][]result) {
	for _, v := range r.variants() {
		var rounds [][]float64
		for _, run := range runs[v.name] {
			rounds = append(rounds, run.columns())
		}
		fmt.Fprintf(out, "| %s | %s | %s |\n", r.name, v.name, cells(rounds, "%.1f"))
	}
	for _, subject := range r.subjects {
		for _, baseline := range r.baselines {
			rounds := ratios(runs[subject.name], runs[baseline.name])
			fmt.Fprintf(out, "| %s | %s ÷ %s | %s |\n", r.name, subject.name, baseline.name, cells(rounds, "%.2f"))
		}
	}
}

// ratios divides the figures of each round, because only runs that are close in time see the same machine.
func ratios(subject, baseline []result) (rounds [][]float64) {
	for round, run := range subject {
		quotients := run.columns()
		for i, divisor := range baseline[round].columns() {
			if divisor == 0 {
				quotients[i] = 0
			} else {
				quotients[i] /= divisor
			}
		}
		rounds = append(rounds, quotients)
	}
	return rounds
}

// cells formats the median and the range of each column.
func cells(rounds [][]float64, format string) string {
	var texts []string
	for column := range rounds[0] {
		var values []float64
		for _, round := range rounds {
			values = append(values, round[column])
		}
		slices.Sort(values)
		last := len(values) - 1
		median := (values[last/2] + values[(last+1)/2]) / 2
		switch {
		case values[last] == 0:
			texts = append(texts, "–")
		case last == 0:
			texts = append(texts, fmt.Sprintf(format, median))
		default:
			texts = append(texts, fmt.Sprintf(format+" ("+format+" to "+format+")", median, values[0], values[last]))
		}
	}
	return strings.Join(texts, " | ")
}
