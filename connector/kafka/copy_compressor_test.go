//go:build long

package kafka

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// signingHook changes each record that is produced.
type signingHook struct{}

func (signingHook) OnProduceRecordBuffered(r *kgo.Record) {
	r.Headers = append(slices.Clip(r.Headers), kgo.RecordHeader{Key: "signed"})
}

// idleCompressor is a compressor of the user.
type idleCompressor struct{}

func (idleCompressor) Compress(_ *bytes.Buffer, src []byte, _ ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	return src, kgo.CodecNone
}

// Each case commits the same records once, and publishes them once from their copy.
func TestCopyIsNotCompressedAgainAndEqualsTheCommit(t *testing.T) {
	parallel(t)
	for name, test := range map[string]struct {
		option kgo.Opt
		shared bool
		// chooses is true if the encoder sets the partition.
		chooses bool
	}{
		"default":           {option: kgo.ClientID("default"), shared: true},
		"chosen partitions": {option: kgo.ClientID("default"), shared: true, chooses: true},
		"gzip":              {option: kgo.ProducerBatchCompression(kgo.GzipCompression()), shared: true},
		"lz4":               {option: kgo.ProducerBatchCompression(kgo.Lz4Compression()), shared: true},
		"zstd":              {option: kgo.ProducerBatchCompression(kgo.ZstdCompression()), shared: true},
		"no compression":    {option: kgo.ProducerBatchCompression(kgo.NoCompression())},
		"own compressor":    {option: kgo.WithCompressor(idleCompressor{})},
		"streaming":         {option: kgo.StreamingCompression()},
		"hook":              {option: kgo.WithHooks(signingHook{})},
	} {
		t.Run(name, func(t *testing.T) {
			protocols(t, func(t *testing.T, c *cluster) {
				committed, _ := largeTransaction(c, test.option, test.chooses)
				committed.commit(committed.last)
				aborted, s := largeTransaction(c, test.option, test.chooses)
				held := aborted.decode(s)
				for _, segment := range held[0].Txn.copy.log.Segments {
					if compressedAgain := segment.Uncompressed > 0; compressedAgain == test.shared {
						t.Errorf("the copy has the segment %+v", segment)
					}
				}
				aborted.crash()
				aborted.expire(held...)
				aborted.start(1, s)
				want, got := recordsByPartition(committed), recordsByPartition(aborted)
				if len(want) != largeRecords || !slices.Equal(got, want) {
					t.Errorf("the %d published records differ from the %d committed ones", len(got), len(want))
				}
			})
		})
	}
}

const largeRecords = 60

// largeTransaction pre-commits records of which each is large enough for a batch that the copy shares.
func largeTransaction(c *cluster, option kgo.Opt, chooses bool) (*job, *snapshot) {
	c.Helper()
	j := newJob(c, Client(option))
	j.topic = c.topic(3)
	j.encoder = func(v string, r *Record) error {
		n, err := strconv.Atoi(v)
		r.Key = fmt.Append(nil, "key", n%7)
		r.Value = []byte(strings.Repeat(v+" ", minSharedBatchBytes/2))
		r.Headers = []Header{{"n", []byte(v)}}
		r.Timestamp = time.UnixMilli(int64(1000 + n*37%11))
		if chooses {
			r.Partition = int32(n % 3)
		}
		return err
	}
	j.start(1, nil)
	for values := range slices.Chunk(numbers(0, largeRecords), 10) {
		j.mustWrite(j.writers[0].Write(values, make([]int64, len(values))))
	}
	return j, j.checkpoint()
}

// recordsByPartition describes the committed records in the order of each partition.
func recordsByPartition(j *job) []string {
	j.Helper()
	j.awaitMarkers()
	records := j.records(j.topic)
	slices.SortStableFunc(records, func(a, b string) int { return int(a[0]) - int(b[0]) })
	return records
}
