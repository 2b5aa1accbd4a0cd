package kafkatest_test

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector/kafka/kafkatest"
)

func TestKeysChooseThePartitionsOfTheJavaClient(t *testing.T) {
	t.Parallel()
	const partitions = 7
	hashes := map[string]int{"21": -973932308, "foobar": -790332482, "abc": 479470107} // These are results of murmur2.
	broker := kafkatest.Start(t)
	broker.CreateTopic("t", partitions)
	for key := range hashes {
		broker.ProduceAt("t", time.Time{}, key, "a", "b")
	}
	for _, r := range broker.Await("t", 2*len(hashes)) {
		hash, ok := hashes[r.Key]
		if want := hash & 0x7fffffff % partitions; !ok || r.Partition != want {
			t.Errorf("got %+v, want the partition %d", r, want)
		}
	}
}

func TestRecordsKeepTheirTimestamps(t *testing.T) {
	t.Parallel()
	broker := kafkatest.Start(t)
	want := []int64{1_767_268_800_123, 0, 4_000_000_000_000}
	for _, millis := range want {
		broker.ProduceAt("t", time.UnixMilli(millis), "", "a")
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()), kgo.ConsumeTopics("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var got []int64
	for len(got) < len(want) {
		fetches := client.PollFetches(t.Context())
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		for _, r := range fetches.Records() {
			got = append(got, r.Timestamp.UnixMilli())
			if r.Key != nil {
				t.Errorf("a record has the key %q, want none", r.Key)
			}
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
