package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

// groupLookupTimeout ends a lookup that only serves a warning. It leaves time for two silent brokers, at 10 s each.
const groupLookupTimeout = 30 * time.Second

// warnOfRereading warns of a source without stored positions that will probably repeat the work of an earlier run.
func (e *enumerator) warnOfRereading() {
	c, job := e.config, jobcontext.From(e.ctx.Context())
	if e.started || job.DryRun {
		return
	}
	if job.EmptyStart && c.group != "" && c.start.kind != committed {
		own := commitMetadata(e.ctx.Context(), e.ctx.Config())
		lookUp := func(ctx context.Context) (any, error) { return c.groupOffsets(ctx, own) }
		// The engine regards a call without a delay as a part of the source's start, and would wait for it.
		e.ctx.CallAsync(lookUp, e.warnOfGroupOffsets, time.Nanosecond, 0)
	}
}

// commitMetadata returns the text that an attempt attaches to the offsets that it commits to its group.
func commitMetadata(ctx context.Context, config connector.Config) string {
	return fmt.Sprintf("weir %s/%d", jobcontext.From(ctx).Lineage, config.Attempt)
}

// groupOffsets lists the offsets of the source's group for its topics, apart from those with the metadata own. It uses
// a client of its own, because a broker answers the requests of a connection in order, so a slow answer would delay
// the discovery.
func (c *sourceConfig) groupOffsets(ctx context.Context, own string) (found []string, err error) {
	cl, err := c.Open()
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, groupLookupTimeout)
	defer cancel()
	offsets, err := fetchGroupOffsets(ctx, kadm.NewClient(cl), c.group)
	for _, o := range offsets.Sorted() {
		if o.Err == nil && o.At >= 0 && o.Metadata != own && c.reads(o.Topic) {
			found = append(found, fmt.Sprintf("%s=%d", partition{o.Topic, o.Partition}, o.At))
		}
	}
	return found, err
}

// fetchGroupOffsets repeats the request until ctx ends, because the client gives up on a bootstrap server that is down.
// It stops at a refusal, such as a missing permission.
func fetchGroupOffsets(ctx context.Context, adm *kadm.Client, group string) (kadm.OffsetResponses, error) {
	pause := backoff.New(10*time.Millisecond, time.Second)
	for {
		offsets, err := adm.FetchOffsets(ctx, group)
		answer, answered := errors.AsType[*kerr.Error](err)
		if err == nil || answered && !answer.Retriable || !pause.Wait(ctx) {
			return offsets, err
		}
	}
}

// emptyStartWarning is logged with the group's offsets, because the job's first checkpoint overwrites them.
const emptyStartWarning = "the job starts with empty state although its Kafka group has offsets, so it may repeat or " +
	"skip the input of an earlier run, and its checkpoints overwrite these offsets. " +
	"If it should have resumed, stop the job and correct the volume or --checkpoint-dir; " +
	"execution.state-recovery.required=true refuses such a start. " +
	"If the start is intended, pass --fresh, or kafka.StartAt(kafka.Committed(GROUP)) to begin at a group's offsets"

// warnOfGroupOffsets handles the result of groupOffsets. It never fails.
func (e *enumerator) warnOfGroupOffsets(result any, err error) error {
	offsets, _ := result.([]string)
	log := e.ctx.Logger().With("group", e.config.group)
	if len(offsets) > 0 && health.FirstTime(e.ctx.Context(), emptyStartWarning) {
		log.Warn(emptyStartWarning, "offsets", offsets)
	}
	log.Debug("kafka source has looked for old offsets of its group", "error", err)
	return nil
}

// otherClusterWarning is for a source with a pattern. A source that names a recreated topic fails instead.
const otherClusterWarning = "all topics of the Kafka source's pattern seem to be recreated, so it reads them " +
	"from their beginning; this may be another cluster. If it is a mirror, stop the job, and give the source " +
	"another id and kafka.StartAt(kafka.Committed(GROUP)): " +
	"see \"Move to a mirrored cluster\" in docs/reference/kafka.md"

// allRecreated reports whether a topic that the source knows has another id, and no topic has kept its id.
func (e *enumerator) allRecreated(d *discovery) (recreated bool) {
	for _, k := range e.known.All() {
		t, exists := d.topics[k.Topic]
		if exists && !isRecreated(k.TopicID, t.ID) {
			return false
		}
		recreated = recreated || exists
	}
	return recreated
}
