package operators

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

// disordered returns n records that are out of order by less than 20 ms. Half of them have the key 0.
func disordered(prefix string, n int) []rec {
	rng, records := rand.New(rand.NewPCG(uint64(prefix[0]), 21)), make([]rec, n)
	for i := range records {
		records[i] = joinRec(rng.Int64N(2)*rng.Int64N(40), fmt.Sprint(prefix, i), int64(i)-rng.Int64N(20))
	}
	return records
}

// allJoins has results that do not depend on the order between its inputs.
func allJoins(j *stream.Job) stream.Stream[string] {
	source := func(id string, records []rec) stream.Stream[rec] {
		return stream.From(j, id, datagen.FromSlice(records), watermark.Bounded(20*ms, rec.time))
	}
	var values []rec
	for key := range int64(30) {
		values = append(values, joinRec(key, fmt.Sprint("v", key), 0))
	}
	a := source("a", disordered("a", 500))
	c := connect(a, source("b", disordered("b", 500)))
	return stream.Union(
		stream.FullIntervalJoin(c, "interval", -3*ms, 4*ms, pairText),
		stream.LeftTemporalJoin(c, "temporal", 50*ms, leftText),
		stream.LeftLatestJoin(connect(a, source("values", values)), "latest", time.Hour, leftText, stream.WaitForValue(time.Hour)))
}

func TestJoinsSurviveCrashes(t *testing.T) {
	survives(t, allJoins, streamtest.AtRecord(300).Then(3), streamtest.AfterCheckpoint(2).Then(1), streamtest.AtRandom(1))
}

func TestJoinsGiveTheSameResultsInBatchMode(t *testing.T) { jobtest.SameInBatch(t, allJoins) }
