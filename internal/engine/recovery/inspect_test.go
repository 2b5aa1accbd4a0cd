package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
)

// contents returns the names and bytes of all blobs.
func contents(t *testing.T, blobs storage.Blobs) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, name := range files(t, blobs, "") {
		data, err := blobs.Get(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		all[name] = string(data)
	}
	return all
}

// inspect calls Inspect and checks that it wrote nothing.
func (j *lossJob) inspect(verify bool) *Timeline {
	j.Helper()
	before := contents(j.T, j.blobs)
	t, err := Inspect(j.Context(), InspectOptions{Job: "job", Blobs: j.blobs, Verify: verify,
		OpenPath: func(p string) (storage.Blobs, string, error) { return j.blobs, strings.TrimPrefix(p, "memory:/"), nil }})
	if err != nil {
		j.Fatal(err)
	}
	if !maps.Equal(before, contents(j.T, j.blobs)) {
		j.Error("looking changed something")
	}
	return t
}

func verdicts(t *Timeline) (lines []string) {
	for _, s := range t.Snapshots {
		line := fmt.Sprintf("%d %s alive=%v open=%d/%d", s.ID, s.Kind, s.Restorable, len(s.Open), s.Committables)
		switch {
		case s.Corruption != "":
			line += " damaged: " + s.Refused
		case s.Next:
			line += " next"
		case s.Refused != "":
			line += " refused"
		default:
			line += " by " + strings.TrimSpace(s.Restore)
		}
		lines = append(lines, line)
	}
	return lines
}

func TestTimeline(t *testing.T) {
	j := newLossJob(t)
	j.publish(1, nil, "1.0")
	j.publish(2, nil, "2.0")
	j.publish(3, nil, "3.0")
	j.mustStart(StartOptions{RestorePath: "memory:/job/chk-2", Rewind: true})
	j.publish(4, []int64{1}, "4.0", "4.1")
	j.publish(5, nil, "4.1", "5.0")
	if err := putNothing(t, j.blobs, "job/chk-6/part"); err != nil {
		t.Fatal(err)
	}
	s := &starter{StartOptions: StartOptions{Job: "job", Blobs: j.blobs, Host: "host-9", PID: 5, Now: func() int64 { return 1000 }}, ledger: newLedger(j.blobs, "job")}
	if err := s.begin(t.Context()); err != nil { // and dies
		t.Fatal(err)
	}

	got := j.inspect(false)
	wantStrings(t, "snapshots", verdicts(got),
		"1 checkpoint alive=true open=0/1 refused", // its deletion has begun
		"2 checkpoint alive=true open=0/1 by -s memory:/job/chk-2 --rewind=2",
		"3 checkpoint alive=false open=1/1 refused",
		"4 checkpoint alive=true open=1/2 by -s memory:/job/chk-4 --rewind",
		"5 checkpoint alive=true open=2/2 next")
	if got.Next.Step != Resumes || got.Next.From == nil || got.Next.From.ID != 5 {
		t.Errorf("next start %+v", got.Next)
	}
	three := got.Snapshots[2]
	if want := "attempt 2 restored the older snapshot job/chk-2 (id 2, attempt 1)"; three.WhyNotRestorable != want {
		t.Errorf("superseded because %q, want %q", three.WhyNotRestorable, want)
	}
	if !strings.Contains(three.Refused, "is superseded") || !strings.Contains(got.Snapshots[0].Refused, "is being deleted by the completion of job/chk-4") {
		t.Errorf("refusals %q, %q", three.Refused, got.Snapshots[0].Refused)
	}
	if cost := got.Snapshots[3].Cost; !strings.Contains(cost, "does not include the progress of job/chk-5") {
		t.Errorf("cost %q", cost)
	}
	if !slices.Equal(got.ExactlyOnceSinks, []string{"rows"}) || len(got.Unfinished) != 1 || got.Unfinished[0].Path != "job/chk-6" {
		t.Errorf("sinks %v, unfinished %v", got.ExactlyOnceSinks, got.Unfinished)
	}
	a := got.Attempts
	if len(a) != 3 || a[0].From != nil || !a[0].Chose || a[1].From.ID != 2 || a[1].Flags != "-s memory:/job/chk-2 --rewind" || a[2].Chose || a[2].Host != "host-9" || a[2].Claimed.UnixMilli() != 1000 {
		t.Errorf("attempts %+v", a)
	}
	wantStrings(t, "ends", []string{a[0].End, a[1].End, a[2].End},
		"failed, and was restarted in the process as attempt 2", "ended without a word before attempt 3", "has chosen nothing yet, was refused, or died before")
}

func putNothing(t *testing.T, blobs storage.Blobs, name string) error {
	return blobs.PutIfAbsent(t.Context(), name, nil)
}

// Recovery does what Inspect predicts, for each way to start.
func TestInspectPredictsRecovery(t *testing.T) {
	for name, set := range map[string]func(j *lossJob){
		"plain": func(j *lossJob) { j.publish(1, nil, "1.0"); j.publish(2, nil, "2.0") },
		"void": func(j *lossJob) {
			j.publish(1, nil)
			j.publish(2, nil, "2.0")
			j.mustStart(StartOptions{RestorePath: "memory:/job/chk-1", Rewind: true})
		},
		"fresh": func(j *lossJob) { j.publish(1, nil); j.mustStart(StartOptions{Fresh: true}); j.publish(2, nil, "2.0") },
		"damaged": func(j *lossJob) {
			j.publish(1, nil, "1.0")
			j.publish(2, nil, "2.0")
			rewriteBlob(j.T, j.blobs, "job/chk-2/_metadata", flipLastBit)
		},
		"deleting":  func(j *lossJob) { j.publish(1, nil); j.publish(2, []int64{1}, "2.0") },
		"no ledger": func(j *lossJob) { j.publish(1, nil, "1.0"); deleteLedger(j.T, j.blobs) },
	} {
		t.Run(name, func(t *testing.T) {
			j := newLossJob(t)
			set(j)
			look := j.inspect(true)
			try := func(o StartOptions) (*Attempt, error) {
				c := &lossJob{T: t, blobs: mem.New()}
				for name, data := range contents(t, j.blobs) {
					if err := c.blobs.PutIfAbsent(t.Context(), name, []byte(data)); err != nil {
						t.Fatal(err)
					}
				}
				err := c.start(o)
				return c.a, err
			}
			a, err := try(StartOptions{})
			switch look.Next.Step {
			case Resumes:
				if err != nil || a.Restored.ID != look.Next.From.ID {
					t.Errorf("start: %+v, %v; Inspect predicted %+v", a, err, look.Next)
				}
			case IsRefused:
				if err == nil || !strings.Contains(err.Error(), look.Next.Reason) {
					t.Errorf("start: %v; Inspect predicted %q", err, look.Next.Reason)
				}
			default:
				t.Errorf("the next start %s", look.Next.Step)
			}
			for _, s := range look.Snapshots {
				req, rewind := strings.CutSuffix(s.Restore, " --rewind")
				p := strings.TrimPrefix(req, "-s ")
				if s.Restore == "" {
					p, rewind = "memory:/"+s.Path, true
				}
				a, err := try(StartOptions{RestorePath: p, Rewind: rewind})
				switch {
				case s.Restore != "" && (err != nil || a.Restored.ID != s.ID):
					t.Errorf("snapshot %d by %s: %v", s.ID, s.Restore, err)
				case s.Refused != "" && err == nil:
					t.Errorf("snapshot %d: %s, but recovery restores it", s.ID, s.Refused)
				}
			}
		})
	}
}

func TestTimelineReportsCorruption(t *testing.T) {
	blobs := twoCheckpoints(t)
	rewriteBlob(t, blobs, "job/chk-2/count-0-a1", flipLastBit)
	look := func(verify bool) *Timeline {
		got, err := Inspect(t.Context(), InspectOptions{Job: "job", Blobs: blobs, Verify: verify})
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	if got := look(false); got.Snapshots[1].Corruption != "" || got.Next.From.ID != 2 {
		t.Errorf("a flipped bit was reported without verification: %+v", got.Snapshots[1])
	}
	got := look(true)
	if s := got.Snapshots[1]; !strings.Contains(s.Corruption, "job/chk-2/count-0-a1") || s.Restore != "" || s.Next {
		t.Errorf("corrupt snapshot: %+v", s)
	}
	if got.Next.Step != Resumes || got.Next.From.ID != 1 { // no exactly-once sinks
		t.Errorf("next start %+v", got.Next)
	}
	if err := blobs.Delete(t.Context(), "job/chk-2/count-0-a1"); err != nil {
		t.Fatal(err)
	}
	if got := look(false); !strings.Contains(got.Snapshots[1].Corruption, "data file count-0-a1 is missing") {
		t.Errorf("incomplete: %+v", got.Snapshots[1])
	}
	rewriteBlob(t, blobs, "job/ledger/0000000002", func([]byte) []byte { return []byte("gone\n") })
	if got := look(false); got.Next.Step != IsRefused || !strings.Contains(got.Next.Reason, "0000000002") || len(got.Attempts) != 1 || len(got.Snapshots) != 2 {
		t.Errorf("corrupt ledger: %+v", got)
	}
}

func TestTimelineOfEndedJobs(t *testing.T) {
	j := newLossJob(t)
	j.publish(1, nil, "1.0")
	ref := &Ref{Lineage: j.a.Lineage, Attempt: 1, ID: 1, Path: snapshot.CheckpointDir("job", 1)}
	if err := j.a.RecordEnd(t.Context(), StoppingRecord, ref, ""); err != nil {
		t.Fatal(err)
	}
	if got := j.inspect(false).Attempts[0]; !strings.HasPrefix(got.End, "was ending: its final snapshot job/chk-1") || got.Ended == nil {
		t.Errorf("stopping: %+v", got)
	}
	if err := j.a.RecordEnd(t.Context(), StoppedRecord, ref, Finished); err != nil {
		t.Fatal(err)
	}
	got := j.inspect(false)
	if got.Attempts[0].End != "finished" || got.Next.Step != HasFinished || len(got.Snapshots[0].Open) != 0 {
		t.Errorf("finished: %+v, next %+v", got.Attempts[0], got.Next)
	}

	j = newLossJob(t)
	j.publish(1, nil, "1.0")
	j.mustStart(StartOptions{AcceptLoss: 1})
	if err := j.resolve(allLost("1.0")); err != nil {
		t.Fatal(err)
	}
	got = j.inspect(false)
	if len(got.Losses) != 1 || got.Losses[0].Snapshot.ID != 1 || got.Losses[0].Host != "host-7" || len(got.Losses[0].Losses) != 1 || len(got.Snapshots[0].Open) != 0 {
		t.Errorf("losses: %+v", got.Losses)
	}
}

// Inspect reports that the last start was refused, and why.
func TestTimelineOfRefusals(t *testing.T) {
	j := newLossJob(t)
	j.publish(1, nil)
	j.publish(2, nil, "2.0")
	j.mustStart(StartOptions{AcceptLoss: 7})
	if err := j.resolve(allLost("2.0")); err == nil {
		t.Fatal("no refusal")
	}
	got := j.inspect(false)
	a := got.Attempts[1]
	if got.Next.Step != Resumes || got.Next.Last != 2 || !strings.Contains(got.Next.Reason, "1 lost") || a.End != "refused" || !strings.Contains(a.Refused, "1 lost") || a.Flags != "--accept-loss 7" {
		t.Errorf("after a loss: next %+v, attempt %+v", got.Next, a)
	}
	// The refusal of other flags does not affect the prediction for a start without flags, and both
	// refusals stay stored.
	wantRefusal(t, j.start(StartOptions{RestorePath: "memory:/job/chk-1"}), "does not include the progress of")
	got = j.inspect(false)
	if a := got.Attempts[2]; got.Next.Step != Resumes || got.Next.Last != 2 || !strings.HasPrefix(a.Refused, "job/chk-1 (id 1, attempt 1) does not include the progress of") {
		t.Errorf("after -s: next %+v, attempt %+v", got.Next, a)
	}
	if a := got.Attempts[1]; a.End != "refused" || !strings.Contains(a.Refused, "1 lost") {
		t.Errorf("after -s: attempt %+v", a)
	}
	j.mustStart(StartOptions{AcceptLoss: 2})
	if err := j.resolve(allLost("2.0")); err != nil {
		t.Fatal(err)
	}
	if got := j.inspect(false); got.Next.Last != 0 || got.Attempts[3].Refused != "" {
		t.Errorf("after it was accepted: %+v", got.Next)
	}
}

func TestJobs(t *testing.T) {
	blobs := mem.New()
	for _, name := range []string{"one/ledger/0000000001", "two/chk-3/_metadata", "three/other/x", "savepoint-x/_metadata", "two/chk-4/x",
		"chk-5/ledger/0000000001", "ledger/chk-1/_metadata", "above/ledger/ledger", "above/chk-loader/x"} {
		if err := putNothing(t, blobs, name); err != nil {
			t.Fatal(err)
		}
	}
	got, own, err := Jobs(t.Context(), blobs)
	if err != nil || own {
		t.Fatalf("a job's own directory: %t, %v", own, err)
	}
	wantStrings(t, "jobs", got, "chk-5", "ledger", "one", "two")
	for _, name := range []string{"ledger/0000000001", "chk-3/_metadata"} {
		blobs := mem.New()
		if err := putNothing(t, blobs, name); err != nil {
			t.Fatal(err)
		}
		if got, own, err := Jobs(t.Context(), blobs); err != nil || !own || len(got) > 0 {
			t.Errorf("%s is inside a job's directory: %t, and jobs %q, %v", name, own, got, err)
		}
	}
}

// deleting is the storage of a running job. When an access to checkpoint 2 matches the predicate
// on, the job completes checkpoint 3 and deletes 2. If more is set, the same happens for each later
// checkpoint.
type deleting struct {
	storage.Blobs
	t    *testing.T
	on   func(call, name string) bool
	more bool

	mu   sync.Mutex // Directories are scanned concurrently.
	next int64
}

func (d *deleting) met(call, name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	dir := snapshot.CheckpointDir("job", d.next)
	if !strings.HasPrefix(name, dir+"/") || !d.on(call, name) || d.next > 2 && !d.more {
		return
	}
	d.next++
	l := newLedger(d.Blobs, "job")
	err := l.load(d.t.Context())
	m := &snapshot.Metadata{Job: "job", Lineage: l.history().lineage(), Attempt: 1, ID: d.next, Kind: snapshot.Checkpoint}
	f, failed := putFile(d.t.Context(), d.Blobs, snapshot.CheckpointDir("job", d.next), "count-0-a1")
	m.Files = []snapshot.File{f}
	err = errors.Join(err, failed, snapshot.Store(d.t.Context(), d.Blobs, snapshot.CheckpointDir("job", d.next), m), DeleteDirectory(d.t.Context(), d.Blobs, dir))
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *deleting) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	d.met("get range", name)
	return d.Blobs.GetRange(ctx, name, off, n)
}

func (d *deleting) List(ctx context.Context, prefix string, fn func(string, int64) error) error {
	d.met("list", prefix)
	return d.Blobs.List(ctx, prefix, fn)
}

// A snapshot that a running job deletes during the inspection is not reported as corrupt.
func TestTimelineOfARunningJob(t *testing.T) {
	for _, call := range []string{"get range", "list"} {
		for _, verify := range []bool{true, false} {
			t.Run(fmt.Sprint(call, " verify=", verify), func(t *testing.T) {
				running := &deleting{Blobs: twoCheckpoints(t), t: t, next: 2, on: func(c, _ string) bool { return c == call }}
				if call == "get range" && !verify {
					running.met(call, "job/chk-2/") // no snapshot is read in that case
				}
				got, err := Inspect(t.Context(), InspectOptions{Job: "job", Blobs: running, Verify: verify})
				if err != nil {
					t.Fatal(err)
				}
				wantStrings(t, "snapshots", verdicts(got),
					"1 checkpoint alive=true open=0/0 by -s memory:/job/chk-1",
					"3 checkpoint alive=true open=0/0 next")
				if got.Next.Step != Resumes || got.Next.From.ID != 3 {
					t.Errorf("next start %+v", got.Next)
				}
			})
		}
	}
}

// Nothing is reported as corrupt even if the job deletes a snapshot during every scan.
func TestTimelineWhenEveryScanRacesWithADeletion(t *testing.T) {
	running := &deleting{Blobs: twoCheckpoints(t), t: t, next: 2, more: true, on: func(c, _ string) bool { return c == "list" }}
	got, err := Inspect(t.Context(), InspectOptions{Job: "job", Blobs: running})
	if err != nil {
		t.Fatal(err)
	}
	if running.next < maxScans {
		t.Fatalf("looked until %d", running.next)
	}
	if len(got.Snapshots) != 1 || got.Snapshots[0].Corruption != "" || got.Snapshots[0].Next {
		t.Errorf("snapshots %+v", got.Snapshots)
	}
	if got.Next.Step != Resumes || got.Next.From.ID != running.next {
		t.Errorf("next start %+v, newest is %d", got.Next, running.next)
	}
}
