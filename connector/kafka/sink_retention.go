package kafka

import (
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/base/health"
)

// parseRetention returns the age in ms of the timestamps for which a topic with these settings deletes
// records. It returns unlimited if the topic never does so, or if its settings are unknown.
func parseRetention(settings map[string]string) int64 {
	millis, err := strconv.ParseInt(settings["retention.ms"], 10, 64)
	policy, known := settings["cleanup.policy"]
	switch {
	case err != nil, millis < 0:
		return unlimited
	case known && !strings.Contains(policy, "delete"):
		return unlimited // Compaction alone ignores retention.ms.
	case settings["message.timestamp.type"] == "LogAppendTime":
		return unlimited // The brokers replace the timestamp.
	}
	return millis
}

// inheritRetention gives a topic without a retention of its own that of the broker. Kafka does so itself. The
// broker of weir dev and kafkatest keeps all records, but lists the default of 7 days beside log.retention.ms=-1.
func inheritRetention(settings map[string]string, described []kadm.Config) {
	isDefault := slices.ContainsFunc(described, func(c kadm.Config) bool {
		return c.Key == "retention.ms" && c.Source == kmsg.ConfigSourceDefaultConfig
	})
	if ofBroker, listed := settings["log.retention.ms"]; listed && isDefault {
		settings["retention.ms"] = ofBroker
	}
}

// warnOfRetention warns that a record is older than the retention of its topic. It warns once for each
// topic, for all subtasks and the committer together.
func (o *output) warnOfRetention(t *target, r *kgo.Record) {
	t.warnedRetention = true
	if !health.FirstTime(o.ctx.Context(), "retention of "+t.name) {
		return
	}
	o.ctx.Logger().Warn("a record is older than the retention of its topic, so the brokers can delete it at once; "+
		"raise the topic's retention.ms or set it to -1, or set its message.timestamp.type=LogAppendTime, and then write the deleted records again",
		"topic", t.name, "retention.ms", t.limits.retention, "first", describe(r))
}
