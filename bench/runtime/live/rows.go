package main

import (
	"fmt"
	"slices"
	"strings"
)

// row is a workload, and the variants that run it.
type row struct {
	name, flags string
	// Each subject is compared with each baseline.
	subjects, baselines []variant
}

// variant is an engine with its settings.
type variant struct{ name, flags string }

func (r row) variants() []variant { return slices.Concat(r.subjects, r.baselines) }

func allRows() []row {
	const watermarks = ",pipeline.auto-watermark-interval=10ms"
	weir := variant{"weir", "-engine weir"}
	weirTuned := variant{"weir-tuned", "-engine weir -options linger=0"}
	flink := variant{"flink", "-engine flink"}
	flinkTuned := variant{"flink-tuned", "-engine flink -options linger=0,execution.buffer-timeout.interval=1ms"}
	return []row{
		{"state", "-job state", []variant{weir, weirTuned}, []variant{{"loop", "-engine loop"}, flink, flinkTuned}},
		{
			"window", "-job window",
			[]variant{weir, {weirTuned.name, weirTuned.flags + watermarks}},
			[]variant{flink, {flinkTuned.name, flinkTuned.flags + watermarks}},
		},
		{"exact", "-job state -exact -interval 100ms", []variant{weir}, []variant{flink, flinkTuned}},
		{"deep", "-job deep", []variant{{"p16", "-p 16"}}, []variant{{"p2", "-p 2"}}},
		{
			"lsm", "-job state -keys 1500000 -rate 10000",
			[]variant{{"lsm", "-backend lsm"}}, []variant{{"heap", "-backend heap"}},
		},
		{"idle", "-job state -rate 0", []variant{weir}, []variant{flink}},
	}
}

// selectRows returns the named rows with the named variants. An empty list selects all.
func selectRows(names, variants []string) ([]row, error) {
	all := allRows()
	var rows []row
	for _, name := range names {
		i := slices.IndexFunc(all, func(r row) bool { return r.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown row %q: want state, window, exact, deep, lsm or idle, after all flags", name)
		}
		rows = append(rows, all[i])
	}
	if len(names) == 0 {
		rows = all
	}
	if len(variants) == 0 {
		return rows, nil
	}
	var known []string
	unwanted := func(v variant) bool { return !slices.Contains(variants, v.name) }
	for i, r := range rows {
		for _, v := range r.variants() {
			known = append(known, v.name)
		}
		rows[i].subjects = slices.DeleteFunc(slices.Clone(r.subjects), unwanted)
		rows[i].baselines = slices.DeleteFunc(slices.Clone(r.baselines), unwanted)
	}
	known = slices.Compact(slices.Sorted(slices.Values(known)))
	for _, name := range variants {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("unknown variant %q: the rows have %s", name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(rows, func(r row) bool { return len(r.variants()) == 0 }), nil
}
