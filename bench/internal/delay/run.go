// Package delay measures a job that keeps up with a live topic. It feeds the job on a fixed schedule, and times each
// result from the moment at which it was due until a consumer of committed records has it.
package delay

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// catchUpLimit allows for a slow start: the first run of Flink builds its job, and 1.5 million keys take a minute.
	catchUpLimit = 5 * time.Minute
	// resultLimit, added to the checkpoint interval, is how long a run waits for its last results.
	resultLimit = time.Minute
	// caughtUp is the largest age of the newest result at which an engine has caught up.
	caughtUp = time.Second
	// idleRate is the rate, in records per second, that shows when an engine without later input has caught up.
	idleRate = 200
)

// Run describes one measurement.
type Run struct {
	Job Job
	// Client configures the clients that feed and time the job, and names the brokers.
	Client []kgo.Opt
	// Rate is in records per second. With 0, the input stops when the engine has caught up.
	Rate       int64
	Keys       int64
	Partitions int32
	// RoundRobin ignores a record's key in the choice of its partition, so that a few keys reach all partitions.
	RoundRobin bool
	// Preload gives each key a record before the measurement.
	Preload bool
	// Interval is the job's checkpoint interval.
	Interval time.Duration
	// Warm is the time between the catch-up and the measurement, which lasts for Span.
	Warm, Span time.Duration
	// Engine runs the job from topic to Output(topic) until ctx is canceled.
	Engine func(ctx context.Context, topic string) error
	// Probe, unless it is nil, is called at the start and at the end of the span.
	Probe func() error
}

// Output returns the topic for the results of the job that reads topic.
func Output(topic string) string { return topic + "-out" }

// Measure runs the engine on new topics, which it deletes afterwards. It fails if a result is missing, because that
// result would have been the slowest.
func (r Run) Measure(ctx context.Context) (_ Summary, err error) {
	topic := "live-" + rand.Text()
	producer, err := r.newProducer(topic)
	if err != nil {
		return Summary{}, err
	}
	defer producer.Close()
	admin := kadm.NewClient(producer)
	defer func() { err = errors.Join(err, deleteTopics(ctx, admin, topic, Output(topic))) }()
	// The windows of the preload are from 1970, of which the sink would warn.
	keep := map[string]*string{"retention.ms": new("-1")}
	for _, name := range []string{topic, Output(topic)} {
		if _, err := admin.CreateTopic(ctx, r.Partitions, 1, keep, name); err != nil {
			return Summary{}, fmt.Errorf("create topic %s: %w", name, err)
		}
	}

	running, stop := context.WithCancelCause(ctx)
	var parts sync.WaitGroup
	defer parts.Wait()
	defer stop(nil)
	results := new(samples)
	parts.Go(func() { stop(cmp.Or(r.Engine(running, topic), errors.New("the engine ended early"))) })
	parts.Go(func() { stop(r.consume(running, Output(topic), results)) })
	input := &feeder{producer: producer, keys: r.Keys, results: results, fail: stop}
	if r.Preload {
		input.preload(running)
	}
	feeding, stopFeeding := context.WithCancel(running)
	defer stopFeeding()
	parts.Go(func() { input.feed(running, feeding.Done(), cmp.Or(r.Rate, idleRate)) })
	if err := r.awaitCatchUp(running, results); err != nil {
		return Summary{}, err
	}
	if r.Rate == 0 {
		stopFeeding()
	}
	return r.measureSpan(running, results)
}

func (r Run) awaitCatchUp(ctx context.Context, results *samples) error {
	lag := caughtUp + r.Job.resultPeriod()
	isRecent := func() bool { return results.hasDueAfter(time.Now().Add(-lag)) }
	limit := catchUpLimit + r.Interval + lag
	if err := await(ctx, limit, isRecent); err != nil {
		return fmt.Errorf("wait for a result that is at most %v old: %w", lag, err)
	}
	return nil
}

// measureSpan lets the warm-up and the span pass, and waits for the results that were due within the span.
func (r Run) measureSpan(ctx context.Context, results *samples) (Summary, error) {
	from := time.Now().Add(r.Warm)
	to := from.Add(r.Span)
	results.setSpan(from, to)
	for _, edge := range []time.Time{from, to} {
		if err := sleepUntil(ctx, edge); err != nil {
			return Summary{}, err
		}
		if r.Probe == nil {
			continue
		}
		if err := r.Probe(); err != nil {
			return Summary{}, err
		}
	}
	if r.Rate == 0 {
		return Summary{}, nil
	}
	if err := await(ctx, resultLimit+r.Interval+r.Job.resultPeriod(), r.completion(results, to)); err != nil {
		return Summary{}, fmt.Errorf("wait for the last results (%s): %w", results.progress(), err)
	}
	return results.summarize(r.Job)
}

// completion returns a function that reports whether all results that were due before to have arrived.
func (r Run) completion(results *samples, to time.Time) func() bool {
	if r.Job.answersEachRecord() {
		return results.allAnswered
	}
	// The number of results is unknown, but the slowest partition is unlikely to be a further checkpoint behind.
	later := to.Add(caughtUp + min(r.Interval, time.Second))
	return func() bool { return results.hasDueAfter(later) }
}

// await polls done until it is true.
func await(ctx context.Context, limit time.Duration, done func() bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("gave up after %v", limit))
	defer cancel()
	for !done() {
		if err := sleepUntil(ctx, time.Now().Add(50*time.Millisecond)); err != nil {
			return err
		}
	}
	return nil
}

func sleepUntil(ctx context.Context, t time.Time) error {
	select {
	case <-time.After(time.Until(t)):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// deleteTopics deletes the topics of a run, even if ctx is canceled.
func deleteTopics(ctx context.Context, admin *kadm.Client, topics ...string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	if _, err := admin.DeleteTopics(ctx, topics...); err != nil {
		return fmt.Errorf("delete %v: %w", topics, err)
	}
	return nil
}
