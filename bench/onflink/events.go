package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// outputPartitions is as in bench/events.
const outputPartitions = 12

// totals summarize the rows of the two reports of the pipeline.
type totals struct{ rows, sum int64 }

// reportEvents runs the pipeline of bench/events and its Java twin in turn, and prints each run and the
// ratios of the medians. The first round only warms up the JVMs.
func (b *bench) reportEvents(ctx context.Context, events, rounds int) error {
	output, err := exec.CommandContext(ctx, b.program, "-load", "-n", strconv.Itoa(events), "-servers", b.brokers).CombinedOutput()
	if err != nil {
		return fmt.Errorf("load the events: %w: %s", err, output)
	}
	results := map[string][]totals{}
	rates, costs := map[string][]float64{}, map[string][]float64{}
	for round := range rounds + 1 {
		for _, engine := range []string{java, onFlink} {
			f, got, err := b.measureEvents(ctx, engine, events)
			if err != nil {
				return fmt.Errorf("%s: %w", engine, err)
			}
			results[engine] = append(results[engine], got)
			fmt.Printf("events %s round=%d rows=%d rate=%.0f/s cpu=%.2fµs jvm=%.2fµs other-cores=%.2f\n", engine, round, got.rows, f.Rate, f.CPU, f.JVM, f.OtherCores)
			rates[engine], costs[engine] = append(rates[engine], f.Rate), append(costs[engine], f.CPU)
		}
	}
	if len(slices.Compact(slices.Concat(results[onFlink], results[java]))) > 1 {
		return fmt.Errorf("the results differ: Weir has written %+v, and Java %+v", results[onFlink], results[java])
	}
	median := func(all []float64) float64 { return slices.Sorted(slices.Values(all[1:]))[rounds/2] }
	fmt.Printf("Weir on Flink against Java: %.2f× by rate, %.2f× by CPU time\n",
		median(rates[onFlink])/median(rates[java]), median(costs[java])/median(costs[onFlink]))
	return nil
}

// measureEvents runs the pipeline once. Its figures cover the time from the submit to the last commit.
func (b *bench) measureEvents(ctx context.Context, engine string, events int) (f figures, t totals, err error) {
	ctx, cancel := context.WithTimeout(ctx, b.limit)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.brokers), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	if err != nil {
		return f, t, err
	}
	defer client.Close()
	prefix, admin := fmt.Sprintf("out-%d-", time.Now().UnixMilli()), kadm.NewClient(client)
	topics := []string{prefix + "clean", prefix + "pages", prefix + "visits"}
	keep := map[string]*string{"retention.ms": kadm.StringPtr("-1")} // The events are older than the default of 7 days.
	created, err := admin.CreateTopics(ctx, outputPartitions, 1, keep, topics...)
	if err := errors.Join(err, created.Error()); err != nil {
		return f, t, err
	}
	n, dir := strconv.Itoa(events), filepath.Join(b.dir, prefix+"checkpoints")
	args := []string{n, b.brokers, "hashmap", prefix, dir}
	if engine == onFlink {
		args = []string{
			"--in", "events-" + n, "--out", prefix, "--servers", b.brokers, "--parallelism", strconv.Itoa(parallelism),
			"--checkpoint-dir", dir, "--checkpoint-interval", "10s",
		}
	}
	first, err := takeSample(b.cluster.pids)
	if err != nil {
		return f, t, err
	}
	samples, err := b.runOnCluster(ctx, job{engine: engine}, args)
	if err != nil {
		return f, t, err
	}
	// Weir's processes end with the job, so each process counts with its last sample.
	last := samples[len(samples)-1]
	last.processes = map[int]process{}
	for _, s := range samples {
		maps.Copy(last.processes, s.processes)
	}
	t, err = readTotals(ctx, client, topics[1:])
	deleted, deleteErr := admin.DeleteTopics(ctx, topics...)
	return figuresBetween(first, last, float64(events)), t, errors.Join(err, deleteErr, deleted.Error())
}

// readTotals reads the committed rows of topics to which no job writes any more.
func readTotals(ctx context.Context, client *kgo.Client, topics []string) (t totals, err error) {
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topics...)
	if err := errors.Join(err, ends.Error()); err != nil {
		return t, err
	}
	unread := 0
	ends.Each(func(end kadm.ListedOffset) { unread += int(min(end.Offset, 1)) })
	client.AddConsumeTopics(topics...)
	for unread > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return t, err
		}
		for r := range fetches.RecordsAll() {
			if r.Offset+1 == ends[r.Topic][r.Partition].Offset {
				unread--
			}
			if r.Attrs.IsControl() {
				continue
			}
			var row struct{ Sum int64 }
			if err := json.Unmarshal(r.Value, &row); err != nil {
				return t, err
			}
			t.rows, t.sum = t.rows+1, t.sum+row.Sum
		}
	}
	return t, nil
}
