package logical

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

const (
	// logSubtask reads the log.
	logSubtask = 0
	// maxRangeReaders bounds the concurrent queries of a snapshot.
	maxRangeReaders = 8
	// beatPeriod is the time between two signs of life for other jobs, and between two readings of the slot's gauges.
	beatPeriod = time.Second
)

// sourceEvent passes between the enumerator and the reader of the log.
type sourceEvent struct {
	// OldestRetained is a checkpoint, for the reader.
	OldestRetained int64
	// Copied tells the enumerator that the reader has its own copy of the slot.
	Copied bool
	// NeedsCheckpoint asks the enumerator to request a checkpoint.
	NeedsCheckpoint bool `json:",omitempty"`
	// SetAside is a reader's note of the rows that it has set aside, for the enumerator.
	SetAside *keyRange `json:",omitempty"`
}

// AppendEvent implements connector.EventCodec.
func (*Source) AppendEvent(dst []byte, event any) ([]byte, error) {
	data, err := json.Marshal(event)
	return append(dst, data...), err
}

// DecodeEvent implements connector.EventCodec.
func (*Source) DecodeEvent(src []byte) (any, error) {
	var e sourceEvent
	err := json.Unmarshal(src, &e)
	return e, err
}

// enumerator assigns one range at a time to each reader, and then the log. A reader requests a split
// when it has finished its range. A restore returns all splits, so no progress is stored here.
//
// A change must not overtake a row of the snapshot. If another reader than logSubtask has read a range in
// this attempt, the log therefore waits for a checkpoint that has begun after the last range.
type enumerator struct {
	*Source
	ctx connector.EnumeratorContext[Split]
	// ranges and log are unassigned.
	ranges []Split
	log    *logSplit
	// reading holds the subtasks that have a range.
	reading map[int]bool
	// ready is true once splits may be assigned.
	begun, ready bool
	// unordered is true while the log must wait for the checkpoint handOver, which is 0 until it begins.
	unordered bool
	handOver  int64
	slot      string
	temporary bool
	// mayHaveSlot is true if the restored state has the slot, or if the job has asked the server to create it.
	mayHaveSlot bool
	// admin owns a temporary slot until the reader has copied it. monitor reads the slot's gauges, and beats.
	admin, monitor Conn
	monitoring     bool
	claim          slotClaim
}

func (e *enumerator) Start() (err error) {
	e.admin = Conn{source: e.Source, name: newSessionName(e.ctx.Context(), e.ctx.Config())}
	e.monitor = e.admin
	e.temporary = e.ctx.Config().CheckpointInterval == 0
	e.slot, err = e.slotName(e.ctx.Context(), e.ctx.Config())
	return err
}

// takeBack forgets the tables and fields that the job does not declare. The next checkpoint lacks their
// values, even if it precedes the first connection, so a job that declares them again must read them again.
func (e *enumerator) takeBack(splits []Split) {
	for _, s := range splits {
		if s.Log != nil {
			e.log = new(*s.Log)
			e.log.Origin.Tables = e.declaredPart(s.Log.Origin.Tables)
			e.log.Origin.Progress = maps.Clone(s.Log.Origin.Progress)
			maps.DeleteFunc(e.log.Origin.Progress, func(table string, _ tableProgress) bool { return e.find(table) == nil })
		} else if e.find(s.Range.Table) != nil {
			e.ranges = append(e.ranges, s)
		}
	}
	if e.log == nil {
		return
	}
	// The log takes over the notes of the readers. A reload replaces the ranges, whose bounds may not suit the table any more.
	e.log = new(*e.log)
	e.ranges = slices.DeleteFunc(e.ranges, func(s Split) bool {
		if s.Range.SetAside != nil {
			e.log.Origin.update(s.Range.Table, func(p *tableProgress) { p.SetAside = p.SetAside.union(s.Range.SetAside) })
		}
		return s.Range.SetAside != nil || e.log.Origin.Progress[s.Range.Table].Due
	})
}

func (e *enumerator) AddSplitsBack(splits []Split, _ int) error {
	if e.begun && e.temporary {
		return errors.Join(errors.New("a reader has failed"), errRestartNeeded)
	}
	e.takeBack(splits)
	e.handOver = 0
	return nil
}

func (e *enumerator) AddReader(subtask int) error {
	delete(e.reading, subtask)
	if !e.begun {
		e.begun = true
		return e.begin()
	}
	if e.ready && e.log == nil && subtask != logSubtask {
		return e.ctx.Assign(subtask)
	}
	return e.assign()
}

// begin continues the restored splits, or starts a new snapshot.
func (e *enumerator) begin() error {
	number := max(1, jobcontext.From(e.ctx.Context()).Postgres.Snapshot)
	hasSlot := e.log != nil && !e.log.Origin.Temporary
	continues := hasSlot && number <= e.log.Origin.Snapshot
	e.mayHaveSlot = hasSlot && e.log.Origin.Slot == e.slot
	if hasSlot && !e.mayHaveSlot {
		e.ctx.Logger().Warn("the restored state belongs to another replication slot, which remains; if no job needs it, run: weir postgres-slots drop "+e.log.Origin.Slot, "slot", e.slot)
	}
	switch dry := connector.IsDryRun(e.ctx.Context()); {
	case dry && (!continues || !e.log.At.Loaded):
		return client.Fatalf("a dry run changes nothing in the database, so it needs a checkpoint of a job that has finished its initial load; it then reads a temporary copy of that job's replication slot")
	case hasSlot && e.temporary && !dry:
		return client.Fatalf("replication slot %s advances only with checkpoints, so the server would keep its log forever; set --checkpoint-dir, and do not set --checkpoint-interval to 0", e.log.Origin.Slot)
	case !continues:
		e.newSnapshot(number)
		return nil
	}
	e.claim.rival.Store(false)
	log := *e.log
	log.Origin.Slot = e.slot
	for _, table := range jobcontext.From(e.ctx.Context()).Reload {
		log.Origin.recordFinding(table, finding{restarts: true, awaited: true})
	}
	ranges := slices.Clone(e.ranges)
	e.prepare("checking the replication slot", func(ctx context.Context, _ *connector.Retry) ([]Split, error) {
		return append(ranges, Split{Log: &log}), e.admin.briefly(ctx, func(ctx context.Context) (err error) {
			if _, err = e.admin.endEarlierAttempts(ctx); err != nil {
				return err
			}
			if _, _, err = log.Origin.verifySlot(ctx, e.admin.Connection, log.Origin.Slot, log.At.LSN); err == nil {
				_, err = e.verifyCatalog(ctx, e.admin.Connection, &log.Origin)
			}
			return err
		})
	})
	return nil
}

func (e *enumerator) newSnapshot(number int) {
	s := &setup{Source: e.Source, conn: &e.admin, origin: origin{Snapshot: number, Publication: e.slot, Temporary: e.temporary}}
	if e.temporary {
		e.slot = temporarySlot(e.slot)
	} else {
		s.claimSlot = e.claimSlot
	}
	e.claim.slot, e.claim.patience = e.slot, e.SlotPatience
	e.claim.entitled = e.mayHaveSlot || e.claimed.Load() || jobcontext.From(e.ctx.Context()).Fresh
	s.origin.Slot = e.slot
	e.prepare("creating the replication slot", func(ctx context.Context, report *connector.Retry) ([]Split, error) {
		splits, err := s.run(ctx, report)
		e.mayHaveSlot = e.mayHaveSlot || s.requested
		return splits, err
	})
}

// claimSlot implements setup.claimSlot.
func (e *enumerator) claimSlot(ctx context.Context, report *connector.Retry) (exists bool, err error) {
	if exists, err = e.claim.await(ctx, &e.admin, report); err == nil {
		e.claimed.Store(true)
		e.ctx.RunInCoordinator(func() error {
			e.startMonitor()
			return nil
		})
	}
	return exists, err
}

func (e *enumerator) startMonitor() {
	if !e.monitoring {
		e.monitoring = true
		e.ctx.CallAsync(e.measureSlot, func(any, error) error { return nil }, 0, beatPeriod)
	}
}

// prepare replaces the unassigned splits with the result of fn, and starts to assign them.
func (e *enumerator) prepare(operation string, fn func(context.Context, *connector.Retry) ([]Split, error)) {
	var splits []Split
	e.ctx.CallAsync(func(ctx context.Context) (any, error) {
		if !e.temporary {
			defer e.admin.disconnect()
		}
		return nil, e.admin.retry(ctx, operation, func(report *connector.Retry) (err error) {
			splits, err = fn(ctx, report)
			return err
		})
	}, func(_ any, err error) error {
		if err != nil {
			return err
		}
		e.ranges, e.ready = nil, true
		e.takeBack(splits)
		e.ctx.Logger().Info("reading from PostgreSQL", "slot", e.slot, "position", e.log.At.LSN.String(), "unread_ranges", len(e.ranges))
		e.startMonitor()
		return e.assign()
	}, 0, 0)
}

// measureSlot sets the gauges of the slot. It removes them after an error, which the readers report.
func (e *enumerator) measureSlot(ctx context.Context) (_ any, err error) {
	retained, limit := connector.UnknownGauge, connector.UnknownGauge
	ctx, cancel := context.WithTimeout(ctx, shortTimeout)
	defer cancel()
	if e.monitor.Connection == nil {
		err = e.monitor.connect(ctx)
	}
	if err == nil && e.monitor.name != (sessionName{}) {
		err = e.monitor.beat(ctx)
	}
	if err == nil {
		err = e.monitor.QueryRow(ctx, `SELECT coalesce(max(pg_current_wal_lsn() - restart_lsn)::bigint, $3),
			coalesce(nullif(pg_size_bytes(current_setting('max_slot_wal_keep_size')), -1), $3)
			FROM pg_replication_slots WHERE slot_name = $1 OR $2 AND starts_with(slot_name, $1)`, e.slot, e.temporary, connector.UnknownGauge).Scan(&retained, &limit)
	}
	if err != nil {
		e.monitor.disconnect()
	}
	e.ctx.SetGauge(health.RetainedWALGauge, "", retained)
	e.ctx.SetGauge(health.WALLimitGauge, "", limit)
	return nil, err
}

func (e *enumerator) HandleSplitRequest(subtask int, _ string) error {
	delete(e.reading, subtask)
	if e.rangesDone() && e.unordered {
		e.ctx.Logger().Info("the snapshot is read; the log follows after a checkpoint")
		connector.RequestCheckpoint(e.ctx.Context())
	}
	return e.assign()
}

func (e *enumerator) rangesDone() bool { return len(e.ranges) == 0 && len(e.reading) == 0 }

func (e *enumerator) assign() error {
	readers := e.ctx.Readers()
	if !e.ready || len(readers) < e.ctx.Parallelism() {
		return nil
	}
	isLaterRange := func(s Split) bool { return s.Range.Number > 0 }
	// Several readers make the log wait for a checkpoint. One reader reads small tables sooner than that completes,
	// and a job with a temporary slot takes no periodic checkpoints.
	parallel := e.unordered
	if !parallel && !e.temporary {
		parallel = slices.ContainsFunc(e.ranges, isLaterRange)
	}
	for _, subtask := range readers {
		mayRead := subtask < maxRangeReaders && (subtask == logSubtask || parallel)
		if len(e.ranges) == 0 || e.reading[subtask] || !mayRead {
			continue
		}
		if err := e.ctx.Assign(subtask, e.ranges[0]); err != nil {
			return err
		}
		e.ranges = e.ranges[1:]
		e.reading[subtask] = true
		e.unordered = e.unordered || subtask != logSubtask
	}
	if e.log == nil || !e.rangesDone() || e.unordered {
		return nil
	}
	err := e.ctx.Assign(logSubtask, Split{Log: e.log})
	e.log = nil
	for _, subtask := range readers[1:] {
		err = errors.Join(err, e.ctx.Assign(subtask))
	}
	return err
}

func (e *enumerator) HandleSourceEvent(_ int, event any) error {
	if event.(sourceEvent).Copied {
		e.admin.disconnect()
	}
	if event.(sourceEvent).NeedsCheckpoint {
		connector.RequestCheckpoint(e.ctx.Context())
	}
	if note := event.(sourceEvent).SetAside; note != nil && e.log != nil {
		e.takeBack([]Split{{Range: note}})
	}
	return nil
}

func (e *enumerator) Snapshot(checkpoint int64) (Unassigned, error) {
	if e.unordered && e.handOver == 0 && e.rangesDone() {
		e.handOver = checkpoint
	}
	splits := append(Unassigned{}, e.ranges...)
	if e.log != nil {
		splits = append(splits, Split{Log: e.log})
	}
	if e.claim.rival.Load() {
		splits = append(splits, Split{Rival: true})
	}
	return splits, nil
}

func (e *enumerator) CheckpointComplete(checkpoint int64) error {
	if e.handOver == 0 || checkpoint < e.handOver {
		return nil
	}
	e.unordered, e.handOver = false, 0
	return e.assign()
}

// OldestRetained implements connector.RetentionListener.
func (e *enumerator) OldestRetained(checkpoint int64) error {
	return e.ctx.SendEvent(logSubtask, sourceEvent{OldestRetained: checkpoint})
}

func (e *enumerator) Close() error {
	if (e.ready || e.mayHaveSlot) && !e.temporary {
		e.ctx.Logger().Info("the server keeps its log as long as the replication slot exists; if the job will never continue, run: weir postgres-slots drop " + e.slot)
	}
	e.admin.disconnect()
	e.monitor.disconnect()
	return nil
}
