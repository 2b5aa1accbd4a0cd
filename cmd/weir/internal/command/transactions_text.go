package command

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
)

// jsonEntry is a transaction in the JSON output.
type jsonEntry struct {
	ID             string     `json:"id"`
	Prefix         string     `json:"prefix"`
	Lineage        string     `json:"lineage"`
	Attempt        int64      `json:"attempt"`
	Operator       string     `json:"operator"`
	Subtask        int        `json:"subtask"`
	Slot           int        `json:"slot"`
	ProducerID     int64      `json:"producer_id"`
	Epoch          int16      `json:"epoch"`
	State          string     `json:"state"`
	Opened         *time.Time `json:"opened"`
	TimeoutSeconds float64    `json:"timeout_seconds"`
	Partitions     []string   `json:"partitions"`
	// Standing is needed, leftover or unclear.
	Standing txnStatus `json:"standing"`
	Outcome  string    `json:"outcome"`
	Job      string    `json:"job,omitempty"`
	// JobRuns is true if the job's directory is currently locked.
	JobRuns  bool   `json:"job_runs"`
	Snapshot string `json:"snapshot,omitempty"`
	Why      string `json:"why,omitempty"`
	Result   string `json:"result,omitempty"`
}

func (p *Program) writeEntries(all []txnInfo) error {
	out := make([]jsonEntry, 0, len(all))
	for _, e := range all {
		j := jsonEntry{
			ID: e.ID, Prefix: e.Prefix, Lineage: e.Name.Lineage, Attempt: e.Name.Attempt, Operator: e.Name.Operator, Subtask: e.Name.Subtask, Slot: e.Name.Slot,
			ProducerID: e.ProducerID, Epoch: e.Epoch, State: e.State, TimeoutSeconds: e.Timeout.Seconds(), Partitions: append([]string{}, e.Partitions...),
			Standing: e.status, Outcome: e.outcome, Job: e.job, JobRuns: e.runs, Why: e.why, Result: e.result,
		}
		if !e.Opened.IsZero() {
			opened := e.Opened.UTC()
			j.Opened = &opened
		}
		if e.snapshot != nil {
			j.Snapshot = e.snapshot.Path
		}
		out = append(out, j)
	}
	return p.writeJSON(struct {
		Transactions []jsonEntry `json:"transactions"`
	}{out})
}

// writeTransactions prints one table of transactions per lineage.
func (p *Program) writeTransactions(all []txnInfo) {
	if len(all) == 0 {
		fmt.Fprintln(p.Stdout, "No transaction of an exactly-once sink is open.")
		return
	}
	for i := 0; i < len(all); {
		lineage, job := all[i].Name.Lineage, all[i].job
		if i > 0 {
			fmt.Fprintln(p.Stdout)
		}
		fmt.Fprintf(p.Stdout, "Lineage %s", lineage)
		if job != "" {
			printable.Fprintf(p.Stdout, ", job %s", job)
			if all[i].runs {
				fmt.Fprint(p.Stdout, " (running)")
			}
		}
		fmt.Fprintln(p.Stdout)
		t := table{head: []string{"id", "state", "attempt", "sink", "subtask", "age", "times out in"}}
		for ; i < len(all) && all[i].Name.Lineage == lineage; i++ {
			e := all[i]
			age, left := p.ages(e)
			t.add(e.notes(), e.ID, e.State, fmt.Sprint(e.Name.Attempt), e.Name.Operator, fmt.Sprint(e.Name.Subtask), age, left)
		}
		t.write(p.Stdout)
	}
}

func (e txnInfo) notes() []string {
	notes := []string{e.waitsFor()}
	if len(e.Partitions) > 0 {
		notes = append(notes, "blocks readers of "+strings.Join(e.Partitions, ", "))
	}
	return notes
}

// ages returns the age of a transaction and the time until the brokers abort it.
func (p *Program) ages(e txnInfo) (age, left string) {
	if e.Opened.IsZero() || !e.Open() {
		return "-", "-"
	}
	a := p.Now().Sub(e.Opened)
	rest := e.Timeout - a
	if rest <= 0 {
		return a.Round(time.Second).String(), "any moment"
	}
	return a.Round(time.Second).String(), rest.Round(time.Second).String()
}

// writePlan prints the transactions that are about to be ended, and the consequences.
func (p *Program) writePlan(all []txnInfo, commit bool) {
	fmt.Fprintf(p.Stderr, "%s %s:\n", verb(commit), humanize.Count(len(all), "transaction"))
	for _, e := range all {
		age, left := p.ages(e)
		fmt.Fprintf(p.Stderr, "  %s\n      attempt %d of lineage %s, sink %s, subtask %d; age %s, times out in %s; blocks readers of %s\n      %s\n",
			e.ID, e.Name.Attempt, e.Name.Lineage, e.Name.Operator, e.Name.Subtask, age, left, orDash(strings.Join(e.Partitions, ", ")), e.consequence(commit))
	}
}
