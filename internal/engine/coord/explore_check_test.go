//go:build long

package coord

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// output holds the records that a job has published, in order.
type output struct {
	committed string // a byte per record
	// base holds the positions from which the job's first attempt read.
	base []int
	// rewinds holds the positions that attempts rolled back to because a user accepted duplicate
	// output.
	rewinds [][]int
	sum     uint64
}

// allowed is how often a record may be published.
func (o *output) allowed(subtask, n int) int {
	if o.base != nil && n < o.base[subtask] {
		return 0
	}
	times := 1
	for _, to := range o.rewinds {
		if to == nil || to[subtask] <= n {
			times++
		}
	}
	return times
}

func (o *output) count(value int) int { return strings.Count(o.committed, string([]byte{byte(value)})) }

// publish makes records of a transaction visible.
func (u *universe) publish(topic, records string) {
	o := u.outputs[topic]
	o.committed += records
	o.sum = mix(o.sum ^ hashOf(records))
	u.outputs[topic] = o
	u.say("  %s publishes %v", topic, []byte(records))
	for _, r := range []byte(records) {
		subtask, n := int(r-1)>>5, int(r-1)&31
		if times := o.count(int(r)); times > o.allowed(subtask, n) {
			u.violated("record %d of subtask %d is published %d times", n, subtask, times)
		}
	}
}

// checkExact compares the output of a finished job with its input.
func (u *universe) checkExact(root string) {
	o := u.outputs[root]
	for s := range u.sc.subtasks {
		last := -1
		for n := range u.sc.records {
			if o.allowed(s, n) > 0 && o.count(record(s, n)) == 0 {
				u.violated("record %d of subtask %d is lost", n, s)
			}
			at := strings.IndexByte(o.committed, byte(record(s, n)))
			if at >= 0 && at < last && len(o.rewinds) == 0 {
				u.violated("record %d of subtask %d is out of order", n, s)
			}
			last = max(last, at)
		}
	}
}

// checkEnded checks that no open transaction is left to block readers.
func (u *universe) checkEnded(a *recovery.Attempt) {
	if a == nil {
		return
	}
	ends := func(n twophase.Name) bool {
		return n.Lineage == a.Lineage || slices.ContainsFunc(a.FormerLineages, func(f connector.FormerLineage) bool {
			return n.Lineage == f.Lineage && n.Attempt <= f.LastAttempt
		})
	}
	for id, t := range u.brokers.ids {
		if n, err := twophase.ParseName(id); err == nil && t.state == transactionOngoing && ends(n) {
			u.violated("transaction %s stays open", id)
		}
	}
}

// checkEnd checks that a process that ends by itself succeeded, was fenced, or met a storage
// failure.
func (u *universe) checkEnd(p *proc) {
	switch err := p.err; {
	case err == nil && p.c.Status().Outcome == recovery.Finished, errors.Is(err, recovery.ErrFinished):
		u.checkExact(p.root)
	case err == nil, errors.Is(err, recovery.ErrFenced), errors.Is(err, errStorage), errors.Is(err, recovery.ErrRefused) && p.refusable && p.attempt == nil:
	case u.losses > 0 && errors.Is(err, recovery.ErrLedgerGone):
	case u.losses > 0 && p.refusable && errors.As(err, new(*recovery.LossError)):
		// An attempt of the lost ledger has aborted the committables, and the user is told so.
	default:
		u.violated("process %d ends with: %v", p.number, err)
	}
}

// written checks a blob when it is written.
func (u *universe) written(root, at string, data []byte) error {
	switch {
	case path.Base(at) == snapshot.MetadataName:
		m, err := u.decode(data)
		if err != nil {
			return err
		}
		u.metas[at] = m
		u.tooEarly(m)
	case path.Base(at) == snapshot.MarkerName:
		if m := u.metas[path.Join(path.Dir(at), snapshot.MetadataName)]; m != nil && snapshot.IsMarkerOf(data, m.Lineage, m.Attempt, m.ID) {
			u.checkCommitted(at, m)
		}
	case isLedger(at):
		r, err := recovery.ParseRecord(data)
		if err != nil {
			return err
		}
		u.recorded(root, *r)
	}
	return nil
}

func (l *durableState) decode(data []byte) (*snapshot.Metadata, error) {
	if m := l.decoded[string(data)]; m != nil {
		return m, nil
	}
	m, err := snapshot.DecodeMetadata(data)
	l.decoded[string(data)] = m
	return m, err
}

// recorded tracks rewinds and checks that a ledger record is true.
func (u *universe) recorded(root string, r recovery.Record) {
	n, copied := u.copied[root]
	first := !slices.ContainsFunc(u.records[root][n:], func(r recovery.Record) bool { return r.Kind == recovery.RestoredRecord })
	first = first && (u.losses == 0 || copied) // The output outlives a lost ledger.
	u.records[root] = append(u.records[root], r)
	var at string
	if r.Snapshot != nil {
		at = path.Join(r.Snapshot.Path, snapshot.MetadataName)
		if !r.Snapshot.External {
			at = path.Join(root, at)
		}
	}
	u.say("  attempt %d %s %s", r.Attempt, r.Kind, at)
	switch {
	case r.Kind == recovery.StoppedRecord && r.Snapshot != nil:
		u.checkCommitted("the stopped record of "+at, u.metas[at])
	case r.Kind == recovery.RestoredRecord && (r.Explicit || first && copied):
		o := u.outputs[root]
		var to []int
		if m := u.metas[at]; m != nil {
			to = positions(m)
		}
		switch {
		case first:
			o.base = to
		case r.Request.Rewind || r.Request.Fresh:
			o.rewinds = append(slices.Clip(o.rewinds), to)
		}
		u.outputs[root] = o
	}
}

// checkCommitted checks that every committable that the snapshot lists is committed.
func (u *universe) checkCommitted(what string, m *snapshot.Metadata) {
	for _, h := range handles(m) {
		if !u.brokers.done[h] {
			u.violated("%s, but %s is not committed", what, h)
		}
	}
}

func handles(m *snapshot.Metadata) (hs []handle) {
	if m == nil {
		return nil
	}
	for _, op := range m.Operators {
		for _, c := range op.Committables {
			t, err := committableOf(c)
			if err != nil {
				panic(err) // created by the test
			}
			hs = append(hs, t.Txn)
		}
	}
	return hs
}

func committableOf(c snapshot.Committable) (twophase.Committable[handle], error) {
	return twophase.Sink[int, handle](kafkaSink{}).CommittableCodec().Decode(c.Data)
}

// tooEarly models a disabled rule: as soon as a snapshot's _metadata is durable, it takes the
// actions that must wait for the snapshot's completion.
func (u *universe) tooEarly(m *snapshot.Metadata) {
	p := u.current.p
	pending := p.d.core.publishing
	plain := m.Kind == snapshot.Savepoint && !pending.stop
	if u.off.has(reportWhenMarked) && plain {
		u.reports++
	}
	if u.off.has(commitWhenCompleted) && !plain {
		p.c.post(func(d *driver) { d.perform(Commit{m.ID}) })
	}
	if u.off.has(reuseWhenCompleted) && !plain {
		p.Committed(pending.reusable)
	}
	if u.off.has(deleteWhenCompleted) && len(pending.deletes) > 0 {
		p.c.post(func(d *driver) { d.perform(Delete{pending.deletes}) })
	}
}

// reported checks a result that is reported to the user.
func (u *universe) reported(p *proc, r Request, result Result) {
	u.say("%d reports %s %s", p.number, r.Kind, result.Path)
	if r.Kind != snapshot.Savepoint {
		return
	}
	u.reports++
	if _, marked := u.blobs[path.Join(result.Path, snapshot.MarkerName)]; !marked {
		u.violated("%s was reported as done without a commit marker", result.Path)
	}
}

// aborting checks an abort: no live snapshot lists the transaction.
func (u *universe) aborting(id string, t kafkaTxn) {
	u.say("  aborts %v", []byte(t.records))
	aborted := handle{id, t.pid, t.epoch}
	for at, m := range u.metas {
		if slices.Contains(handles(m), aborted) && u.live(m) {
			u.violated("%s is aborted, and the live snapshot %s lists it", aborted, at)
		}
	}
}

// live reports whether recovery may resume from a snapshot.
func (u *universe) live(m *snapshot.Metadata) bool {
	for _, records := range u.records {
		if recovery.IsLive(records, recovery.RefOf(m, "")) {
			return true
		}
	}
	return false
}

// deleting checks a deletion: live snapshots stay intact, the newest snapshot stays, and the
// uncommitted committables of a deleted snapshot are in another snapshot.
func (u *universe) deleting(root, at string) {
	if path.Dir(at) == path.Join(root, snapshot.SharedDir("job")) {
		u.deletingShared(at)
		return
	}
	marker := path.Join(path.Dir(at), snapshot.MetadataName)
	m := u.metas[marker]
	if m == nil {
		return
	}
	if u.named(m) {
		u.violated("%s is deleted, and -s named its snapshot", at)
	}
	if !u.live(m) {
		return
	}
	if at != marker {
		if slices.ContainsFunc(m.Files, func(f snapshot.File) bool { return f.Name == path.Base(at) }) {
			u.violated("%s of a live snapshot is deleted", at)
		}
		return
	}
	final := recovery.FinalSnapshot(u.records[root])
	newer := false
	var listed []handle
	for other, n := range u.metas {
		if other == at || !u.live(n) {
			continue
		}
		listed = append(listed, handles(n)...)
		newer = newer || n.ID > m.ID && (n.Kind != snapshot.Savepoint || final != nil && final.Same(recovery.RefOf(n, "")))
	}
	if !newer {
		u.violated("the newest live snapshot %s is deleted", at)
	}
	for _, open := range handles(m) {
		if !u.brokers.done[open] && !slices.Contains(listed, open) {
			u.violated("%s is deleted with %s not committed", at, open)
		}
	}
}

// named reports whether a user named the snapshot with -s and did not transfer its ownership to the
// engine.
func (u *universe) named(m *snapshot.Metadata) bool {
	for _, records := range u.records {
		named := false
		for _, r := range records {
			if r.Kind == recovery.RestoredRecord && r.Explicit && r.Snapshot != nil && r.Snapshot.Same(recovery.RefOf(m, "")) {
				named = !r.Claim
			}
		}
		if named {
			return true
		}
	}
	return false
}

// deletingShared checks that no live or user-named snapshot needs a file that is being deleted.
func (u *universe) deletingShared(at string) {
	for marker, m := range u.metas {
		if dir := path.Dir(marker); slices.Contains(m.SharedFiles(dir), at) && (u.live(m) || u.named(m)) {
			u.violated("%s is deleted, and %s needs it", at, dir)
		}
	}
}

// checkShared checks that an attempt that completed a checkpoint and ended left no unreferenced
// shared file.
func (u *universe) checkShared(p *proc) {
	if p.d == nil || !p.d.core.swept {
		return
	}
	listed := map[string]bool{}
	for marker, m := range u.metas {
		for _, name := range m.SharedFiles(path.Dir(marker)) {
			listed[name] = true
		}
	}
	for at := range u.blobs {
		if lineage, _, _ := snapshot.SharedWriter(at); u.losses > 0 && lineage != p.attempt.Lineage {
			continue // The files of another ledger are never deleted.
		}
		if path.Dir(at) == path.Join(p.root, snapshot.SharedDir("job")) && !listed[at] {
			u.violated("%s belongs to no snapshot but was not deleted", at)
		}
	}
}

// checkWhole checks that an attempt that completed a checkpoint and ended left no checkpoint of its ledger with
// missing files.
func (u *universe) checkWhole(p *proc) {
	if p.d == nil || !p.d.core.swept {
		return
	}
	for at, m := range u.metas {
		if !strings.HasPrefix(at, p.root+"/") || m.Ledger != p.attempt.LedgerID {
			continue
		}
		for _, f := range m.Files {
			if name := path.Join(path.Dir(at), f.Stored()); u.blobs[name] == nil {
				u.violated("%s stays, and lacks %s", at, name)
			}
		}
	}
}

// checkFresh simulates a power failure. It then runs each command that must finish the job, without
// faults and from the same durable state.
func (u *universe) checkFresh() {
	for _, c := range u.sc.finishers {
		v := newUniverse(u.sc, u.durableState.clone(), []command{c})
		v.tracing = u.tracing
		p := v.order[0]
		for f := v.turn(); f != nil; f = v.turn() {
			v.perform(f)
		}
		if p.err == nil && v.violation == "" {
			v.checkExact(p.root)
			v.checkEnded(p.attempt)
			v.checkShared(p)
			v.checkWhole(p)
		}
		v.close()
		if v.violation != "" {
			u.violated("power fails, then %q: %s", c, v.violation)
			u.log = append(u.log, "-- power fails; "+fmt.Sprintf("%q:", c))
			u.log = append(u.log, v.log...)
			return
		}
	}
}
