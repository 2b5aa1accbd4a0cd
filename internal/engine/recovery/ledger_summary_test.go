package recovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/storagetest"
)

const summaryBlob = "job/ledger/" + SummaryName

// metered counts the requests, listed entries and bytes that recovery reads. As with real storages,
// a subdirectory that a listing skips costs nothing.
type metered struct {
	storage.Blobs
	requests, entries, bytes atomic.Int64
}

func (m *metered) Get(ctx context.Context, name string) ([]byte, error) {
	data, err := m.Blobs.Get(ctx, name)
	m.requests.Add(1)
	m.bytes.Add(int64(len(data)))
	return data, err
}

func (m *metered) List(ctx context.Context, prefix string, fn func(string, int64) error) error {
	m.requests.Add(1)
	return m.Blobs.List(ctx, prefix, m.counting(fn))
}

func (m *metered) ListExcept(ctx context.Context, dir, skip string, fn func(string, int64) error) error {
	m.requests.Add(1)
	return storage.ListExcept(ctx, m.Blobs, dir, skip, m.counting(fn))
}

func (m *metered) counting(fn func(string, int64) error) func(string, int64) error {
	return func(name string, size int64) error {
		m.entries.Add(1)
		return fn(name, size)
	}
}

// startCost holds the maximum that one recovery has read.
type startCost struct{ requests, entries, bytes int64 }

// maxStartCost runs n starts and returns the maximum of each counter.
func maxStartCost(j *lossJob, n int, start func(*lossJob)) (most startCost) {
	blobs := j.blobs
	defer func() { j.blobs = blobs }()
	for range n {
		m := &metered{Blobs: blobs}
		j.blobs = m
		start(j)
		most = startCost{max(most.requests, m.requests.Load()), max(most.entries, m.entries.Load()), max(most.bytes, m.bytes.Load())}
	}
	return most
}

// checkpointOnce starts an attempt that completes one checkpoint and deletes the previous
// checkpoint.
func checkpointOnce(j *lossJob, o StartOptions) {
	j.Helper()
	j.mustStart(o)
	j.publish(j.a.NextID, nil)
	if j.a.Restored != nil && j.a.Restored.ID > 1 {
		if err := DeleteDirectory(j.Context(), j.blobs, j.a.RestoredDir); err != nil {
			j.Fatal(err)
		}
	}
}

func TestRecoveryCostIsIndependentOfLedgerLength(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*lossJob){
		"attempts fail before a checkpoint": func(j *lossJob) { j.mustStart(StartOptions{}) },
		"attempts fail after a checkpoint":  func(j *lossJob) { checkpointOnce(j, StartOptions{}) },
		"a supervisor repeats -s":           func(j *lossJob) { checkpointOnce(j, StartOptions{RestorePath: "memory:/job/chk-1"}) },
		"a supervisor repeats a refused --fresh": func(j *lossJob) {
			wantRefusal(j.T, j.start(StartOptions{Fresh: true}), "--fresh would drop")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := newLossJob(t)
			j.publish(1, nil, "1.0")
			maxStartCost(j, 32, start)
			early := maxStartCost(j, 16, start)
			maxStartCost(j, 304, start)
			late := maxStartCost(j, 16, start)
			// Attempt numbers and ids have gained a digit.
			if late.requests > early.requests || late.entries > early.entries || late.bytes > early.bytes*11/10 {
				t.Errorf("a start after 350 attempts reads %+v, after 32 attempts %+v", late, early)
			}
		})
	}
}

// appendAsReleased appends attempts as a release without ledger summaries does.
func appendAsReleased(j *lossJob, attempts int) {
	j.Helper()
	l := newLedger(j.blobs, "job")
	if err := l.loadAll(j.Context()); err != nil {
		j.Fatal(err)
	}
	for range attempts {
		claim := l.newest
		claim.Attempt++
		restored := Record{Version: 1, Kind: RestoredRecord, Attempt: claim.Attempt, Snapshot: &Ref{Lineage: claim.Lineage, Attempt: 1, ID: 1, Path: "job/chk-1"}}
		if err := errors.Join(l.append(j.Context(), claim), l.append(j.Context(), restored)); err != nil {
			j.Fatal(err)
		}
	}
}

// A ledger is read in full once if it has no summary, or a stale summary because an older binary
// appended to it.
func TestLedgerWrittenByTheRelease(t *testing.T) {
	t.Parallel()
	j := newLossJob(t)
	j.publish(1, nil)
	for range 2 {
		before := j.a.Number
		appendAsReleased(j, 600)
		j.mustStart(StartOptions{})
		if j.a.Number != before+601 || j.a.RestoredDir != "job/chk-1" {
			t.Errorf("attempt %d from %s, want attempt %d from job/chk-1", j.a.Number, j.a.RestoredDir, before+601)
		}
		if cost := maxStartCost(j, 1, func(j *lossJob) { j.mustStart(StartOptions{}) }); cost.requests > 40 {
			t.Errorf("the next start made %d requests", cost.requests)
		}
	}
}

// restartedJob has had 20 attempts with one checkpoint each. Checkpoints 1 and 20 exist.
func restartedJob(t *testing.T) *lossJob {
	j := newLossJob(t)
	j.publish(1, nil)
	for range 19 {
		checkpointOnce(j, StartOptions{})
	}
	return j
}

func storedSummary(j *lossJob) *summary {
	j.Helper()
	data, err := j.blobs.Get(j.Context(), summaryBlob)
	if err != nil {
		j.Fatal(err)
	}
	s, err := parseSummary(data)
	if err != nil {
		j.Fatal(err)
	}
	return s
}

func TestSummaryDoesNotWeakenFencing(t *testing.T) {
	t.Parallel()
	j := restartedJob(t)
	paused, old := j.a, contents(t, j.blobs)[summaryBlob]
	for range 20 {
		j.mustStart(StartOptions{})
	}
	// The paused attempt wakes up and writes its outdated summary and a checkpoint.
	rewriteBlob(t, j.blobs, summaryBlob, func([]byte) []byte { return []byte(old) })
	newest := j.a
	j.a = paused
	j.publish(50, nil)
	if err := paused.StillNewest(t.Context()); !errors.Is(err, ErrFenced) {
		t.Errorf("the paused attempt checks its claim: %v", err)
	}
	if err := paused.RecordEnd(t.Context(), StoppedRecord, nil, Canceled); !errors.Is(err, ErrFenced) {
		t.Errorf("the paused attempt appends: %v", err)
	}
	j.mustStart(StartOptions{})
	if j.a.Number != newest.Number+1 || j.a.RestoredDir != "job/chk-20" {
		t.Errorf("attempt %d from %s, want attempt %d from job/chk-20", j.a.Number, j.a.RestoredDir, newest.Number+1)
	}
	if err := newest.StillNewest(t.Context()); !errors.Is(err, ErrFenced) {
		t.Errorf("the attempt before checks its claim: %v", err)
	}
}

func TestGapAfterTheSummaryIsRefused(t *testing.T) {
	t.Parallel()
	for _, offset := range []int{0, 1} {
		j := restartedJob(t)
		j.mustStart(StartOptions{})
		appendAsReleased(j, 1)
		name := fmt.Sprintf("job/ledger/%010d", storedSummary(j).Through+offset)
		if err := j.blobs.Delete(t.Context(), name); err != nil {
			t.Fatal(err)
		}
		wantRefusal(t, j.start(StartOptions{}), name, "is missing but later ones exist")
	}
}

// A summary does not hide that the records were deleted or rolled back.
func TestSummaryOfALostLedgerIsIgnored(t *testing.T) {
	t.Parallel()
	for left, want := range map[int]string{0: "is missing or records no attempt", 4: "has no record of attempt 20"} {
		j := restartedJob(t)
		for n := left + 1; n <= 40; n++ {
			if err := j.blobs.Delete(t.Context(), fmt.Sprintf("job/ledger/%010d", n)); err != nil {
				t.Fatal(err)
			}
		}
		wantRefusal(t, j.start(StartOptions{}), want)
	}
}

func TestCorruptSummaryIsReplaced(t *testing.T) {
	t.Parallel()
	j := restartedJob(t)
	rewriteBlob(t, j.blobs, summaryBlob, flipLastBit)
	var log bytes.Buffer
	j.mustStart(StartOptions{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if j.a.RestoredDir != "job/chk-20" || storedSummary(j).Through != 41 || !strings.Contains(log.String(), "summary cannot be used") {
		t.Errorf("restored %s with the summary through %d; log:\n%s", j.a.RestoredDir, storedSummary(j).Through, &log)
	}
}

func TestRecoveryContinuesIfTheSummaryCannotBeWritten(t *testing.T) {
	t.Parallel()
	j := restartedJob(t)
	faulty := storagetest.NewFaulty(j.blobs)
	faulty.Script(storagetest.Fault{Op: storagetest.Put, Name: summaryBlob, Times: -1, Err: errors.New("no room")})
	j.blobs = faulty
	var log bytes.Buffer
	for range 12 {
		checkpointOnce(j, StartOptions{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	}
	if j.a.Number != 32 || j.a.RestoredDir != "job/chk-31" || !strings.Contains(log.String(), "no room") {
		t.Errorf("attempt %d from %s; log:\n%s", j.a.Number, j.a.RestoredDir, &log)
	}
}

// Only the omitted records show that the snapshot is live: its attempt wrote a later snapshot,
// which the next attempt restored.
func TestSnapshotOfAnOmittedAttempt(t *testing.T) {
	t.Parallel()
	for _, back := range []string{"job/chk-5", "saved"} {
		j := newLossJob(t)
		j.publish(1, nil)
		for range 3 {
			checkpointOnce(j, StartOptions{})
		}
		j.publish(5, nil, "5.0")
		j.publish(6, nil)
		j.moveAway("job/chk-5", "away")
		j.moveAway("job/chk-4", "away-4")
		for range 20 {
			checkpointOnce(j, StartOptions{})
		}
		if slices.ContainsFunc(storedSummary(j).Records, func(r Record) bool { return r.Attempt == 4 }) {
			t.Fatal("the summary keeps attempt 4")
		}
		j.moveAway("away", back)
		wantRefusal(t, j.start(StartOptions{RestorePath: "memory:/" + back}), "does not include the progress of", "job/chk-26 (id 26, attempt 24)", "Add --rewind")
		j.mustStart(StartOptions{RestorePath: "memory:/" + back, Rewind: true})
		j.mustStart(StartOptions{})
		if j.a.Restored.ID != 5 || j.a.NextID != 27 {
			t.Errorf("%s: restored snapshot %d with next id %d", back, j.a.Restored.ID, j.a.NextID)
		}
	}
}

func TestInspectShowsAttemptsAndCorruptionBeforeTheSummary(t *testing.T) {
	t.Parallel()
	j := restartedJob(t)
	if line := j.inspect(false); len(line.Attempts) != 20 || line.LedgerCorruption != "" {
		t.Errorf("%d attempts, corruption %q", len(line.Attempts), line.LedgerCorruption)
	}
	rewriteBlob(t, j.blobs, "job/ledger/0000000010", flipLastBit)
	if line := j.inspect(false); line.Next.Step != Resumes || !strings.Contains(line.LedgerCorruption, "0000000010") {
		t.Errorf("next start %+v, corruption %q", line.Next, line.LedgerCorruption)
	}
	j.mustStart(StartOptions{})
}

// randomPast builds a random ledger attempt by attempt, and summarizes it as recovery does.
type randomPast struct {
	*rand.Rand
	records []Record
	stored  summary
	// written holds all snapshots ever written, and present the snapshots in the job's directory.
	written, present []Ref
	nextID           int64
}

// view returns the records and the history that a start would use.
func (p *randomPast) view(snapshots []Ref) ([]Record, *history) {
	later := p.records[p.stored.Through:]
	if h := p.stored.history(later, math.MaxInt64); !h.needsOmitted(snapshots) {
		return slices.Concat(p.stored.Records, later), h
	}
	return p.records, newHistory(p.records)
}

func (p *randomPast) attempt() {
	all := newHistory(p.records)
	claim := Record{Version: 1, Kind: ClaimRecord, Attempt: all.claimed + 1, Lineage: all.lineage(), Storage: all.claims[all.claimed].Storage, Job: "job"}
	fresh := p.IntN(20) == 0
	if p.IntN(40) == 0 {
		claim.Storage = fmt.Sprint("memory:", p.IntN(2))
	}
	if _, moved := all.moved(claim.Storage); fresh || moved || claim.Lineage == "" {
		claim.Lineage = fmt.Sprint("L", claim.Attempt)
	}
	p.records = append(p.records, claim)
	if p.IntN(3) == 0 {
		records, h := p.view(p.present)
		p.stored = *summarize(records, len(p.records), h, p.present)
	}
	if p.IntN(5) == 0 {
		return // it failed before it chose a snapshot
	}
	restored := Record{Version: 1, Kind: RestoredRecord, Attempt: claim.Attempt, Snapshot: all.restored[all.running].Snapshot}
	switch {
	case fresh:
		restored.Explicit = true
		restored.Snapshot = nil
		restored.NextID = p.nextID + 1
	case len(p.written) > 0 && p.IntN(15) == 0:
		from := p.written[p.IntN(len(p.written))]
		restored.Explicit, restored.Claim, restored.Snapshot = true, p.IntN(2) == 0, &from
	default:
		// Now and then the newest snapshot is corrupt, and an older one is used.
		for _, s := range p.present {
			if all.isLive(s) && p.IntN(8) != 0 {
				restored.Snapshot = &s
			}
		}
	}
	p.records = append(p.records, restored)
	for range p.IntN(3) {
		p.nextID++
		s := Ref{Lineage: claim.Lineage, Attempt: claim.Attempt, ID: p.nextID}
		p.written, p.present = append(p.written, s), append(p.present, s)
		if p.IntN(6) == 0 {
			p.records = append(p.records, Record{Version: 1, Kind: StoppedRecord, Attempt: claim.Attempt, Snapshot: &s})
			break
		}
	}
	for len(p.present) > 3 {
		i := p.IntN(len(p.present) - 1)
		p.present = slices.Delete(p.present, i, i+1)
	}
}

// For every query about a snapshot, the summary gives the same answer as the whole ledger, or
// reports that it cannot answer.
func TestSummaryAgreesWithTheWholeLedger(t *testing.T) {
	t.Parallel()
	compared, links := 0, 0
	for seed := range uint64(40) {
		p := &randomPast{Rand: rand.New(rand.NewPCG(seed, 1))}
		for range 60 {
			p.attempt()
			all := newHistory(p.records)
			_, h := p.view(p.present)
			links += len(h.links)
			general := func(h *history) []any {
				next := Record{Attempt: all.claimed + 1, Storage: all.claims[all.claimed].Storage}
				former := slices.DeleteFunc(h.formerLineages(next), func(f connector.FormerLineage) bool {
					return !slices.ContainsFunc(p.records, func(r Record) bool { return r.Kind == RestoredRecord && all.claims[r.Attempt].Lineage == f.Lineage })
				})
				return []any{h.claimed, h.running, h.freshID, h.id(), h.lineage(), h.largestID(), h.final[h.running], fmt.Sprint(former)}
			}
			if got, want := general(h), general(all); !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d, attempt %d: got %v, want %v", seed, all.claimed, got, want)
			}
			for _, s := range p.written {
				if !h.wrote(s) {
					t.Fatalf("seed %d, attempt %d: the summary does not know the lineage of %v", seed, all.claimed, s)
				}
				if h.omits(s) {
					continue
				}
				verdicts := func(h *history) []bool {
					v := []bool{h.isLive(s), h.engineOwns(s), h.provesCommitted(s), h.lacksAttemptOf(&snapshot.Metadata{Lineage: s.Lineage, Attempt: s.Attempt, ID: s.ID, Ledger: all.id()})}
					for _, other := range p.present {
						v = append(v, h.descends(other.Attempt, other.ID, s))
					}
					return v
				}
				if got, want := verdicts(h), verdicts(all); !slices.Equal(got, want) {
					t.Fatalf("seed %d, attempt %d, snapshot %v: got %v, want %v", seed, all.claimed, s, got, want)
				}
				compared++
			}
		}
	}
	if compared < 10_000 || links < 100 {
		t.Errorf("only %d snapshots were compared, across %d links", compared, links)
	}
}

const goldenSummary = "testdata/golden/summary1"

// The file is a summary in format 1 of ten attempts, each of which restored the
// checkpoint of the attempt before. It is never rewritten.
func TestGoldenLedgerSummary(t *testing.T) {
	t.Parallel()
	data, err := os.ReadFile(goldenSummary)
	if err != nil {
		t.Fatal(err)
	}
	claim := Record{Version: 1, Kind: ClaimRecord, Attempt: 10, Time: 10_000, Lineage: "ab", Host: "h", PID: 7, Storage: "memory:", Process: "x", Job: "job"}
	blobs := mem.New()
	err = errors.Join(blobs.PutIfAbsent(t.Context(), summaryBlob, data), blobs.PutIfAbsent(t.Context(), "job/ledger/0000000019", encodeRecord(t, claim)))
	for _, id := range []int64{1, 9} {
		m := &snapshot.Metadata{Job: "job", Lineage: "ab", Attempt: id, ID: id, Kind: snapshot.Checkpoint}
		err = errors.Join(err, snapshot.Store(t.Context(), blobs, snapshot.CheckpointDir("job", id), m))
	}
	if err != nil {
		t.Fatal(err)
	}
	a, err := Start(t.Context(), StartOptions{Job: "job", Blobs: blobs})
	if err != nil {
		t.Fatal(err)
	}
	if a.Number != 11 || a.Lineage != "ab" || a.RestoredDir != "job/chk-9" || !slices.Equal(a.Owned, []int64{1, 9}) {
		t.Errorf("attempt %d of lineage %s from %s owns %v", a.Number, a.Lineage, a.RestoredDir, a.Owned)
	}
}

// FuzzSummary checks that what parses survives a round trip and can be queried. It
// adds the checksum, which random input would never match.
func FuzzSummary(f *testing.F) {
	golden, err := os.ReadFile(goldenSummary)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(golden[:bytes.LastIndex(golden, []byte("crc32c"))])
	f.Add([]byte(`{"version": 1, "through": 1, "records": []}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		s, err := parseSummary(withChecksum(slices.Clone(body)))
		if err != nil {
			return
		}
		data, err := s.encode()
		if err != nil {
			t.Fatal(err)
		}
		again, err := parseSummary(data)
		if err != nil {
			t.Fatalf("%s: %v", data, err)
		}
		h, other := s.history(nil, math.MaxInt64), again.history(nil, math.MaxInt64)
		for _, ref := range h.relevant(nil) {
			if h.isLive(ref) != other.isLive(ref) || h.engineOwns(ref) != other.engineOwns(ref) || h.omits(ref) != other.omits(ref) {
				t.Fatalf("%v is judged differently after a round trip of %s", ref, data)
			}
		}
	})
}
