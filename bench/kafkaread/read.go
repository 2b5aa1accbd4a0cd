package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/runner/embedded"
	"github.com/weirstream/weir/stream"
)

// readWeir runs a job that reads the topic's values as bytes and drops them.
func readWeir(ctx context.Context, servers, topic string, _ int64) (int64, error) {
	j := stream.NewJob("kafkaread")
	j.Parallelism(1)
	in := stream.From(j, "in", kafka.Source(topic, codec.Bytes(), kafka.Brokers(servers), kafka.Until(kafka.Latest())))
	stream.To(in, "out", connector.Discard[[]byte]())
	g, err := j.Build()
	if err != nil {
		return 0, err
	}
	job, err := embedded.New(g, embedded.Options{Parallelism: 1, Restart: checkpoint.None{}})
	if err != nil {
		return 0, err
	}
	err = job.Run(ctx)
	return job.Status().RecordsIn, err
}

// readBare polls and recycles each record, with the client options and pools of Weir's source.
func readBare(ctx context.Context, servers, topic string, n int64) (int64, error) {
	offsets := map[int32]kgo.Offset{}
	for p := range int32(partitions) {
		offsets[p] = kgo.NewOffset().At(0)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(servers),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: offsets}),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.KeepRetryableFetchErrors(), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.WithPools(&recordPool{}, &bytePool{}))
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	var got int64
	for got < n {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return got, fmt.Errorf("poll: %w", err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			r.Recycle()
			got++
		})
	}
	return got, nil
}

// recordPool and bytePool mirror the pools of Weir's source.
type recordPool struct{ pool sync.Pool }

func (p *recordPool) GetRecords(n int) []kgo.Record {
	if s, ok := p.pool.Get().(*[]kgo.Record); ok && cap(*s) >= n {
		return (*s)[:n]
	}
	return make([]kgo.Record, n)
}

func (p *recordPool) PutRecords(s []kgo.Record) { p.pool.Put(&s) }

type bytePool struct{ pool sync.Pool }

func (p *bytePool) GetDecompressBytes(compressed []byte, _ kgo.CompressionCodecType) []byte {
	if s, ok := p.pool.Get().(*[]byte); ok {
		return *s
	}
	return make([]byte, 0, 4*len(compressed))
}

func (p *bytePool) PutDecompressBytes(s []byte) { p.pool.Put(&s) }
