package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const partitions = 4

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "lz4": kgo.Lz4Compression(), "snappy": kgo.SnappyCompression(), "zstd": kgo.ZstdCompression(),
}

// load fills a topic with n records of the given size, unless the topic already holds them.
func load(ctx context.Context, servers, topic, compression string, size int, n int64) error {
	codec, ok := codecs[compression]
	if !ok {
		return fmt.Errorf("invalid -compression %s: want none, lz4, snappy or zstd", compression)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(servers), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(20*time.Millisecond), kgo.ProducerBatchMaxBytes(256<<10), kgo.MaxBufferedRecords(100_000))
	if err != nil {
		return err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	unlimited := kadm.StringPtr("-1")
	keep := map[string]*string{"retention.ms": unlimited, "retention.bytes": unlimited}
	if _, err := adm.CreateTopic(ctx, partitions, 1, keep, topic); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create %s: %w", topic, err)
	}
	ends, err := adm.ListEndOffsets(ctx, topic)
	if err != nil {
		return err
	}
	var there int64
	ends.Each(func(o kadm.ListedOffset) { there += o.Offset })
	switch there {
	case n:
		return nil
	case 0:
		return produce(ctx, cl, size, n)
	}
	return fmt.Errorf("%s holds %d records, not %d: delete it first", topic, there, n)
}

// produce writes n records of half random, half repeated bytes.
func produce(ctx context.Context, cl *kgo.Client, size int, n int64) error {
	random := rand.NewChaCha8([32]byte{})
	var failed error
	for range n {
		value := make([]byte, size)
		random.Read(value[:(size+1)/2]) //nolint:errcheck // it cannot fail
		cl.Produce(ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) { failed = errors.Join(failed, err) })
	}
	return errors.Join(cl.Flush(ctx), failed)
}
