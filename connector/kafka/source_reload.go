package kafka

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/jobcontext"
)

// A reload reads all partitions of a table again, and the table then deletes the rows that have not arrived. It begins
// only when the enumerator has all splits, which is after a restore or a restart, and it lasts for one attempt. So no
// reader has to agree with another, and an interrupted reload begins again.
//
// After tombstones may have expired, the readers repeat only keys, and the table's outputs do not wait. For a new field,
// which the engine finds, they repeat the rows as a part of the initial load.

// tableResumption is the enumerator's check of the splits that a table has read before.
type tableResumption struct {
	// isDue is true from the return of splits until their check begins. isRunning is true until that ends.
	isDue, isRunning bool
	// wantsRows is true until the reload that the engine has asked for has begun.
	wantsRows bool
}

// topicsReview is what the brokers know about the splits of a table.
type topicsReview struct {
	at time.Time
	// truncated names the partitions whose oldest records retention may have deleted.
	truncated []string
	// doubtful names the partitions that may have lost tombstones which the table needs.
	doubtful []string
	// scanned has the partitions whose offsets were checked.
	scanned map[partition]bool
}

// feedsTable reports whether the records reach table.From with their origins.
func (e *enumerator) feedsTable() bool { return jobcontext.From(e.ctx.Context()).ReloadsTables }

// acceptReload takes the engine's request for a reload. It blocks to refuse one that is needed and impossible, because
// a checkpoint before that refusal would store the rows with their new fields empty.
func (e *enumerator) acceptReload() error {
	job := jobcontext.From(e.ctx.Context())
	e.resumption.wantsRows = e.config.table && len(job.Reload) > 0
	if !e.resumption.wantsRows || job.ReloadNeed == "" {
		return nil
	}
	var splits []Split
	for p := range e.known.All() {
		splits = append(splits, Split{Topic: p.topic, Partition: p.number, table: tableSplit{currentAt: unread}})
	}
	review, err := e.discoverer.review(e.ctx.Context(), splits)
	if err != nil {
		return err
	}
	if obstacle := e.reloadObstacle(review); obstacle != "" {
		return invalid(fmt.Sprintf("kafka source: the stored rows of the table are incomplete (%s), and it cannot read them again, because %s; "+
			"give each new field a default with a tag such as `avro:\",default=0\"`, or fill it with stream.MigrateRecords, or start with --fresh",
			job.ReloadNeed, obstacle))
	}
	return nil
}

// reloadObstacle returns why the source cannot deliver all rows again, or "".
func (e *enumerator) reloadObstacle(review *topicsReview) string {
	switch {
	case !e.feedsTable():
		return "the source belongs to a stream or a hybrid source, and not to table.From"
	case e.bounded():
		return "the source has kafka.Until"
	case len(review.truncated) > 0:
		return "retention has deleted the oldest records of " + strings.Join(review.truncated, ", ")
	}
	return ""
}

// awaitsResumption reports whether no split may be assigned yet. It begins a check that is due.
func (e *enumerator) awaitsResumption() bool {
	r := &e.resumption
	if r.isDue && !r.isRunning && e.ready { // The first discovery removes the splits of deleted topics.
		r.isDue, r.isRunning = false, true
		splits := slices.Clone(e.unassigned)
		review := func(ctx context.Context) (any, error) { return e.discoverer.review(ctx, splits) }
		e.ctx.CallAsync(review, e.reviewed, 0, 0)
	}
	return r.isDue || r.isRunning
}

func (e *enumerator) reviewed(result any, err error) error {
	if err != nil {
		return err
	}
	e.resumption.isRunning = false
	if err := e.resume(result.(*topicsReview)); err != nil {
		return err
	}
	for _, subtask := range e.ctx.Readers() {
		if err := e.assignTo(subtask); err != nil {
			return err
		}
	}
	return nil
}

// resume decides whether the unassigned splits continue or are reloaded.
func (e *enumerator) resume(review *topicsReview) error {
	var splits []*Split
	var interrupted []string
	kind := jobcontext.RepeatedKey
	for i := range e.unassigned {
		s := &e.unassigned[i]
		if !e.config.reads(s.Topic) {
			continue
		}
		splits = append(splits, s)
		if s.table.reload != noReload {
			interrupted = append(interrupted, s.partition().String())
		}
		if s.table.reload == jobcontext.RepeatedRow || e.resumption.wantsRows {
			kind = jobcontext.RepeatedRow
		}
	}
	e.resumption.wantsRows = false
	doubtful := slices.Concat(review.doubtful, interrupted)
	slices.Sort(doubtful)
	doubtful = slices.Compact(doubtful)
	obstacle := e.reloadObstacle(review)
	if obstacle == "" && (len(doubtful) > 0 || kind == jobcontext.RepeatedRow) {
		e.logReload(kind, doubtful)
		for _, s := range splits {
			*s = s.forReload(kind, len(splits))
		}
		return nil
	}
	if err := e.checkTableGaps(doubtful, obstacle); err != nil {
		return err
	}
	for _, s := range splits {
		*s = s.withoutReload()
		if review.scanned[s.partition()] { // Otherwise the reader would scan the same offsets.
			s.table = tableSplit{currentAt: review.at.UnixMilli(), checkedTo: s.Next}
		}
	}
	return nil
}

func (e *enumerator) logReload(kind jobcontext.RowKind, doubtful []string) {
	if kind == jobcontext.RepeatedRow {
		e.ctx.Logger().Info("reloading the table, because its rows have gained a field")
	} else {
		e.ctx.Logger().Info("reloading the table, because compaction may have removed unread tombstones", "partitions", doubtful)
	}
}

// checkTableGaps refuses the partitions that need an impossible reload, unless the source accepts missing offsets.
func (e *enumerator) checkTableGaps(doubtful []string, obstacle string) error {
	if len(doubtful) == 0 {
		return nil
	}
	if e.config.missing != FailOnMissing {
		e.ctx.Logger().Warn("the table may keep deleted rows; the source continues after a gap, as kafka.OnMissingOffset allows", "partitions", doubtful)
		return nil
	}
	return invalid(fmt.Sprintf("kafka source: the table may have missed changes in %s, where compaction removes tombstones after delete.retention.ms, "+
		"and it cannot read its rows again, because %s; empty the destination and start with --fresh, "+
		"or accept the gap with kafka.OnMissingOffset(kafka.GoToEarliest)", strings.Join(doubtful, ", "), obstacle))
}

// review examines the splits of the topics that the source reads.
func (d discoverer) review(ctx context.Context, splits []Split) (*topicsReview, error) {
	review := &topicsReview{at: time.Now(), scanned: map[partition]bool{}}
	byTopic := map[string]map[int32]Split{}
	for _, s := range splits {
		if byTopic[s.Topic] == nil {
			byTopic[s.Topic] = map[int32]Split{}
		}
		byTopic[s.Topic][s.Partition] = s
	}
	for _, topic := range topicsOf(partitionsOf(splits)) {
		if !d.config.reads(topic) {
			continue
		}
		if err := d.reviewTopic(ctx, topic, byTopic[topic], review); err != nil {
			return nil, fmt.Errorf("kafka source: check topic %s for missed deletions: %w", topic, err)
		}
	}
	slices.Sort(review.truncated)
	return review, nil
}

func (d discoverer) reviewTopic(ctx context.Context, topic string, splits map[int32]Split, review *topicsReview) error {
	readers, err := d.locate(ctx, topic, func(number int32) bool { return splits[number].Topic != "" })
	if err != nil || len(readers) == 0 { // A discovery or a reader notices a deleted topic.
		return err
	}
	var policy cleanupPolicy
	err = d.config.Await(ctx, "looking up the Kafka topic "+topic, func(ctx context.Context) (err error) {
		policy, err = cleanupPolicyOf(ctx, d.adm, topic)
		return err
	})
	if err != nil {
		return err
	}
	lacks := make([]bool, len(readers))
	group, scans := errgroup.WithContext(ctx)
	group.SetLimit(concurrentSearches)
	for i, reader := range readers {
		s := splits[reader.split.Partition]
		if reader.start > 0 && !policy.onlyCompacts {
			review.truncated = append(review.truncated, s.partition().String())
		}
		if s.table.currentAt == unknownTime {
			s.table.checkedTo = s.Next
		}
		end := reader.end
		if s.Stop != NoStop {
			end = s.Stop
		}
		if s.table.currentAt == unread || s.table.checkedTo >= end {
			continue
		}
		lag := review.at.UnixMilli() - s.table.currentAt
		if lag > policy.retention {
			review.scanned[s.partition()] = true
			group.Go(func() (err error) {
				lacks[i], err = reader.lacksOldOffset(scans, policy, s.table.checkedTo, end, review.at)
				return err
			})
		}
	}
	err = group.Wait()
	for i, reader := range readers {
		if lacks[i] {
			review.doubtful = append(review.doubtful, reader.split.partition().String())
		}
	}
	return err
}
