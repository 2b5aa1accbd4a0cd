package main

import (
	"context"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	outputPartitions = 12
	// pollTimeout is how long a check waits for missing records.
	pollTimeout = 30 * time.Second
)

// output is the topic of one run.
type output struct {
	client *kgo.Client
	topic  string
}

func createOutput(ctx context.Context, servers string) (*output, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(servers), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return nil, err
	}
	o := &output{client, fmt.Sprint("copy-", time.Now().UnixNano())}
	if _, err := kadm.NewClient(client).CreateTopic(ctx, outputPartitions, 1, nil, o.topic); err != nil {
		client.Close()
		return nil, fmt.Errorf("create the topic %s: %w", o.topic, err)
	}
	return o, nil
}

// sum reads so many committed records, and adds up the checksums of their keys and values.
func (o *output) sum(ctx context.Context, records int) (sum int64, _ error) {
	o.client.AddConsumeTopics(o.topic)
	for read := 0; read < records; {
		polling, cancel := context.WithTimeout(ctx, pollTimeout)
		fetches := o.client.PollFetches(polling)
		cancel()
		if err := fetches.Err(); err != nil {
			return 0, fmt.Errorf("read the output after %d of %d records: %w", read, records, err)
		}
		for r := range fetches.RecordsAll() {
			sum += int64(crc32.Update(crc32.ChecksumIEEE(r.Key), crc32.IEEETable, r.Value))
			read++
		}
	}
	return sum, nil
}

// delete also closes the client.
func (o *output) delete(ctx context.Context) error {
	defer o.client.Close()
	if _, err := kadm.NewClient(o.client).DeleteTopic(ctx, o.topic); err != nil {
		return fmt.Errorf("delete the topic %s: %w", o.topic, err)
	}
	return nil
}
