package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
)

// ratio compares Weir on Flink with another job. Values above 1 are in favor of Weir on Flink.
type ratio struct {
	Rate float64 `json:"rate"`
	CPU  float64 `json:"cpu"`
}

// report prints a table of the run with the median rate of each job, and then a line of JSON.
func report(w io.Writer, jobs []job, runs map[string][]figures) error {
	var table strings.Builder
	table.WriteString("| Keys | Engine | Rate, M/s | Range | CPU per record, µs | In the JVMs | Weir on Flink, by rate | By CPU time |\n")
	table.WriteString("|---|---|---|---|---|---|---|---|\n")
	titles := map[string]string{java: "Java", onFlink: "Weir on Flink", embedded: "Weir embedded", pyFlink: "PyFlink"}
	ratios := map[string]ratio{}
	for _, j := range jobs {
		all := byRate(runs[j.name()])
		f, compared := all[len(all)/2], "– | –"
		if weir := byRate(runs[job{engine: onFlink, keyType: j.keyType}.name()]); len(weir) > 0 && j.engine != onFlink {
			r := ratio{Rate: weir[len(weir)/2].Rate / f.Rate, CPU: f.CPU / weir[len(weir)/2].CPU}
			ratios[j.name()], compared = r, fmt.Sprintf("%.3g× | %.3g×", r.Rate, r.CPU)
		}
		fmt.Fprintf(&table, "| %s | %s | %.3g | %.3g to %.3g | %.3g | %.3g | %s |\n",
			j.keyType, titles[j.engine], f.Rate/1e6, all[0].Rate/1e6, all[len(all)-1].Rate/1e6, f.CPU, f.JVM, compared)
	}
	if _, err := io.WriteString(w, table.String()); err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(map[string]any{"weir_on_flink_against": ratios, "runs": runs})
}

func byRate(runs []figures) []figures {
	return slices.SortedFunc(slices.Values(runs), func(a, b figures) int { return cmp.Compare(a.Rate, b.Rate) })
}
