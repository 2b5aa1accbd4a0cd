package kafka

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// defaultRetention is Kafka's default of retention.ms.
const defaultRetention = 7 * 24 * time.Hour

// parseRetention returns the age in ms of the timestamps for which a topic with these settings deletes
// records. It returns unlimited if the topic never does so. It assumes Kafka's defaults for unknown
// settings, because a wrong guess then costs only a header, and not the record.
func parseRetention(settings map[string]string) int64 {
	millis, err := strconv.ParseInt(settings["retention.ms"], 10, 64)
	if err != nil {
		millis = defaultRetention.Milliseconds()
	}
	policy, known := settings["cleanup.policy"]
	switch {
	case millis < 0:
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
