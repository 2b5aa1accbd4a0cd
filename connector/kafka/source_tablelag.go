package kafka

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/weirstream/weir/internal/base/health"
)

const (
	// lagInterval is the time between two samples of a partition's end.
	lagInterval = 20 * time.Second
	// minLag is the lag up to which a reader is current, as far as the samples show.
	minLag = 3 * lagInterval
	// neverCompacted is the tombstone retention of a topic without compaction.
	neverCompacted = math.MaxInt64

	uncheckedTombstones = "the source cannot check whether the table has missed deletions; allow DescribeConfigs on the topic"
)

// tombstoneRetention returns the milliseconds for which compaction keeps the tombstones of a topic.
func tombstoneRetention(ctx context.Context, adm *kadm.Client, topic string) (int64, error) {
	settings, err := topicSettings(ctx, adm, topic)
	if err != nil || !strings.Contains(settings["cleanup.policy"], "compact") {
		return neverCompacted, err
	}
	retention, err := strconv.ParseInt(settings["delete.retention.ms"], 10, 64)
	if err != nil {
		return 0, fmt.Errorf("delete.retention.ms: %w", err)
	}
	return retention, nil
}

// endSample is the readable end of a partition at a time.
type endSample struct {
	offset int64
	at     time.Time
}

// sampleLag returns how long a record may have waited for the reader, or 0 if no sample is due. It uses
// no timestamps of records, because those of an initial load can have any age.
func (pr *progress) sampleLag(now time.Time) (lag time.Duration) {
	if pr.readable == unknownOffset || now.Sub(pr.samples[len(pr.samples)-1].at) < lagInterval {
		return 0
	}
	if reached := pr.samples[0]; pr.readable > reached.offset { // The reader may have caught up since an outage.
		lag = now.Sub(reached.at)
	}
	pr.samples = append(pr.samples, endSample{pr.readable, now})
	for len(pr.samples) > 1 && pr.samples[1].offset <= max(pr.Next, pr.emptyTo) {
		pr.samples = pr.samples[1:]
	}
	return lag
}

// checkTableLag warns if a table is so far behind that compaction may have removed unread tombstones.
func (p *probe) checkTableLag(ctx context.Context, now time.Time) {
	lags := map[string]time.Duration{}
	p.mu.Lock()
	for _, pr := range p.partitions {
		if lag := pr.sampleLag(now); lag > minLag {
			lags[pr.Topic] = max(lags[pr.Topic], lag)
		}
	}
	p.mu.Unlock()
	bounded, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	for topic, lag := range lags {
		switch retention, err := tombstoneRetention(bounded, kadm.NewClient(p.client), topic); {
		case ctx.Err() != nil:
		case err != nil:
			health.WarnOnce(ctx, fmt.Sprintf("%s %s: %v", uncheckedTombstones, topic, err))
		case lag.Milliseconds() > retention:
			health.WarnOnce(ctx, "the table lags behind topic "+topic+" by more than delete.retention.ms, so it may keep deleted rows; "+
				"raise that setting or the parallelism, empty the destination and start with --fresh")
		}
	}
}
