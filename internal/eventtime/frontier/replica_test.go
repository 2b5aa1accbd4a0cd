package frontier

import (
	"math/rand/v2"
	"testing"
)

func TestReplicaForwardsUrgentReportsAtOnce(t *testing.T) {
	var sent []Report
	r := NewReplica(func(c Change) {
		if c.Report != nil {
			sent = append(sent, *c.Report)
		}
	})
	r.Join(0, true, nil)
	for i, c := range []struct {
		report Report
		urgent bool
	}{
		{Report{Lowest: 10}, false},
		{Report{Lowest: 20, Seq: 1}, true},
		{Report{Lowest: 30, Seq: 1}, false},
		{Report{Lowest: 30, Seq: 1, Idle: true}, true},
		{Report{Lowest: 30, Seq: 1}, true},
		{Report{Lowest: 5, Seq: 1}, true},
	} {
		sent = nil
		r.Report(0, c.report)
		if (len(sent) == 1) != c.urgent {
			t.Errorf("report %d: forwarded %v", i, sent)
		}
	}
}

func TestOldViewDoesNotMakeAnActiveSubtaskIdle(t *testing.T) {
	f := discovering(1)
	r := NewReplica(func(c Change) { f.Apply(0, c) })
	r.Join(0, true, nil)
	r.Report(0, Report{Lowest: 10, Idle: true})
	f.Done(f.Begin())
	r.Update(f.Views()[0])
	if wm, _, idle := r.Released(0); wm != 10 || !idle || r.QuietAt(0).IsZero() {
		t.Fatalf("released %d, idle %t, quiet at %v", wm, idle, r.QuietAt(0))
	}
	r.Report(0, Report{Lowest: none, Seq: f.Send(0, true)})
	if _, _, idle := r.Released(0); idle || !r.QuietAt(0).IsZero() {
		t.Errorf("with a new split: idle %t, quiet at %v", idle, r.QuietAt(0))
	}
}

// With any delays, the replicas release no more than a frontier that gets every call at once.
func TestReplicasNeverRunAhead(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		direct, central := discovering(2), discovering(2)
		var replicas [2]*Replica
		var queues [2][]Change
		var reports [2]Report
		for i := range replicas {
			replicas[i] = NewReplica(func(c Change) { queues[i] = append(queues[i], c) })
			replicas[i].wanted = true
		}
		for range 200 {
			switch i := random.IntN(2); random.IntN(6) {
			case 0: // A new split is behind the others.
				central.Send(i, true)
				reports[i].Seq, reports[i].Lowest = direct.Send(i, true), reports[i].Lowest-random.Int64N(20)
				fallthrough
			case 1:
				reports[i].Lowest += random.Int64N(10)
				direct.Report(i, reports[i])
				replicas[i].Report(i, reports[i])
			case 2:
				replicas[i].Flush()
			case 3:
				if len(queues[i]) > 0 {
					central.Apply(i, queues[i][0])
					queues[i] = queues[i][1:]
				}
			case 4:
				direct.Done(direct.Begin())
				central.Done(central.Begin())
			case 5:
				replicas[i].Update(central.Views()[i])
				got, _, _ := replicas[i].Released(0)
				if limit, _, _ := direct.Released(0); got > limit {
					t.Fatalf("seed %d: a replica released %d, and the frontier %d", seed, got, limit)
				}
			}
		}
	}
}
