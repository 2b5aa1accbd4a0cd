package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/bench/internal/dist"
)

var kafkaJobs = []string{"kafka-load", "kafka-read", "kafka-copy", "kafka-window"}

// timedJobs lists the synthetic jobs whose density in event time can be set.
var timedJobs = []string{"timers", "tumbling", "sliding"}

// hasOutputTopic reports whether a Kafka job writes to a topic, so that its latency can be
// measured.
func hasOutputTopic(job string) bool { return job == "kafka-copy" || job == "kafka-window" }

// validate rejects invalid flags before the run creates anything.
func (f *flags) validate(extra []string) error {
	isKafka := strings.HasPrefix(f.job, "kafka-")
	_, known := dist.Hot[f.dist]
	switch {
	case len(extra) > 0:
		return fmt.Errorf("unexpected arguments %q: this command takes only flags", extra)
	case f.records <= 0 || f.keys <= 0 || f.parallelism <= 0 || f.perMilli <= 0:
		return errors.New("-records, -keys, -per-ms and -parallelism must be positive")
	case !isKafka && f.records/3 < int64(f.parallelism):
		return fmt.Errorf("-records %d: the first third is warm-up, so each of %d subtasks needs at least 3 records", f.records, f.parallelism)
	case f.scale && (f.json || f.dir != "" || f.cpuProfile != "" || f.contention != ""):
		return errors.New("-scale makes several runs; use -json, -checkpoint-dir, -cpuprofile and -contention with a single run")
	case f.interval < 0:
		return errors.New("-checkpoint-interval must not be negative")
	case !known && f.dist != dist.Single:
		return fmt.Errorf("invalid -dist %q: want uniform, hot, single or fixed", f.dist)
	case f.valueBytes != 8 && f.valueBytes != wideBytes:
		return fmt.Errorf("invalid -value-bytes %d: want 8 or %d", f.valueBytes, wideBytes)
	case isKafka && !slices.Contains(kafkaJobs, f.job):
		return fmt.Errorf("unknown job %q: the Kafka jobs are %s", f.job, strings.Join(kafkaJobs, ", "))
	case isKafka && f.dist != "uniform":
		return errors.New("the Kafka jobs support only -dist uniform")
	}
	if err := f.kafka.validate(f.job); err != nil {
		return err
	}
	for _, name := range f.given {
		if why := f.whyIgnored(name, isKafka); why != "" {
			return fmt.Errorf("-%s has no effect on -job %s: %s", name, f.job, why)
		}
	}
	return nil
}

// whyIgnored returns the reason why a flag has no effect on the job, or "" if the flag has an
// effect.
func (f *flags) whyIgnored(name string, isKafka bool) string {
	switch {
	case name == "job" || name == "records" || name == "keys":
		return ""
	case name == "bootstrap-servers":
		return unless(isKafka, "it is for Kafka jobs")
	case f.job == "kafka-load":
		return "that job only loads the input topic"
	case name == "delivery":
		return unless(hasOutputTopic(f.job), "it is for kafka-copy and kafka-window")
	case name == "window":
		return unless(f.job == "kafka-window", "it is for kafka-window")
	case name == "per-ms":
		return unless(slices.Contains(timedJobs, f.job), "it is for "+strings.Join(timedJobs, ", "))
	case name == "fill" || name == "scale":
		return unless(!isKafka, "it is for synthetic jobs")
	case name == "sum":
		return unless(f.json && (f.job == "profile" || f.job == "tumbling"), "it is for profile and tumbling with -json")
	case name == "value-bytes":
		return unless(f.job == "keyed", "it is for keyed")
	case name == "memory":
		return unless(f.backend == "lsm", "it is for -backend lsm")
	case name == "checkpoint-dir":
		return unless(isKafka || f.scale || f.interval > 0, "without -checkpoint-interval there are no checkpoints")
	}
	return ""
}

func unless(used bool, why string) string {
	if used {
		return ""
	}
	return why
}

func (k *kafkaFlags) validate(job string) error {
	switch {
	case k.rate < 0:
		return errors.New("-rate must not be negative")
	case k.rate > 0 && !hasOutputTopic(job):
		return fmt.Errorf("-rate measures the latency of kafka-copy and kafka-window, not of %s", job)
	case k.delivery != "exactly-once" && k.delivery != "at-least-once":
		return fmt.Errorf("invalid -delivery %q: want exactly-once or at-least-once", k.delivery)
	case k.window < time.Millisecond || k.window%time.Millisecond != 0:
		return fmt.Errorf("invalid -window %v: want whole milliseconds, at least 1ms", k.window)
	}
	return nil
}
