//go:build long

package reports

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// blocklist passes the records whose keys have not been broadcast. It uses the last of its states.
type blocklist struct{ blocked state.Broadcast[string, bool] }

func (b *blocklist) Process(c *stream.Ctx[stream.NoKey, event], e event) error {
	blocked, err := b.blocked.Contains(e.Key)
	if !blocked {
		c.Emit(e)
	}
	return err
}

func (b *blocklist) ProcessBroadcast(_ *stream.Ctx[stream.NoKey, event], e event) error {
	return b.blocked.Put(e.Key, true)
}

func checkPayments(payments, rules events, id string, states ...string) events {
	both := stream.Connect(payments, stream.Broadcast(rules))
	return stream.BroadcastProcess(both, id, func(r *state.Registry) *blocklist {
		b := new(blocklist)
		for _, name := range states {
			b.blocked = state.BroadcastIn[string, bool](r, name)
		}
		return b
	})
}

// A release adds a function or a state to a stream of rules whose source resumes at its position.
func TestNewBroadcastStateIsReported(t *testing.T) {
	gate := jobtest.NewGate()
	stolen, good := event{Key: "stolen"}, event{Key: "good"}
	sources := func(j *stream.Job, rulesID string) (payments, rules events) {
		payments = jobtest.Script(j, "payments", jobtest.Hold[event](gate), jobtest.R(stolen, 0), jobtest.R(good, 0))
		rules = stream.FromSlice(j, rulesID, []event{stolen})
		return payments, stream.Dedupe(stream.KeyBy(rules, keyOf), rulesID+"-distinct", time.Hour)
	}
	path := jobtest.StopAtGate(t, local.Options{Parallelism: 2}, gate, func(j *stream.Job) {
		payments, rules := sources(j, "rules")
		discard(checkPayments(payments, rules, "old", "blocked"), "out")
	})
	gate.Open()

	for name, c := range map[string]struct {
		rules, function string
		states          []string
		passed          []event
		want            string
	}{
		"unchanged":    {"rules", "old", []string{"blocked"}, []event{good}, ""},
		"new function": {"rules", "new", []string{"cards"}, []event{stolen, good}, `operator "new": broadcast state "cards"`},
		"new state": {"rules", "old", []string{"blocked", "cards"}, []event{stolen, good},
			`operator "old": broadcast state "cards"`},
		"new function and source": {"rules-2", "new", []string{"cards"}, []event{good}, ""},
		"new state and source":    {"rules-2", "old", []string{"blocked", "cards"}, []event{good}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			build := func(j *stream.Job) events {
				payments, rules := sources(j, c.rules)
				if c.function != "old" {
					stream.To(checkPayments(payments, rules, "old", "blocked"), "old-out", connector.Discard[event]())
				}
				return checkPayments(payments, rules, c.function, c.states...)
			}
			passed, warnings := runToEnd(t, build, runner.WithRestore(path),
				runner.WithOption("execution.state-recovery.ignore-unclaimed-state", "true"))
			if !slices.Equal(passed, c.passed) {
				t.Errorf("%v have passed, want %v", passed, c.passed)
			}
			if c.want == "" {
				if strings.Contains(warnings, "broadcast state") {
					t.Errorf("got the warnings %s", warnings)
				}
				return
			}
			wantWarning(t, warnings, "results are incomplete", c.want, `already read from source "rules"`, "a new id")

			j := stream.NewJob("test")
			discard(build(j), "out")
			g, err := j.Build()
			expect.NoError(t, err)
			found, err := local.CheckRestore(t.Context(), g, local.Options{RestorePath: path, AllowNonRestoredState: true})
			expect.NoError(t, err)
			notes := strings.Join(found.Notes, "\n")
			wantWarning(t, notes, change.IncompleteLabel+c.want)
			if strings.Count(notes, "broadcast state") != 1 || slices.ContainsFunc(found.Notes, change.FailsStrictCheck) {
				t.Errorf("want one note on broadcast state, and a strict check that passes: %s", notes)
			}
		})
	}
}
