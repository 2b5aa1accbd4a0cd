package fetch

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Direct fetches must find the same event time as the records of the client.
func FuzzEventTime(f *testing.F) {
	for _, value := range []string{"1000", "", "-1", "soon", "9223372036854775807"} {
		f.Add(eventTimeHeader, []byte(value), uint32(5000))
	}
	f.Add("other", []byte("1000"), uint32(5000))
	f.Fuzz(func(t *testing.T, key string, value []byte, timestamp uint32) {
		src := append(binary.AppendVarint(nil, int64(len(key))), key...)
		src = append(binary.AppendVarint(src, int64(len(value))), value...)
		direct := chooseEventTime((&record{headers: 1}).eventTimeHeader(src), int64(timestamp))
		r := kgo.Record{Timestamp: time.UnixMilli(int64(timestamp)), Headers: []kgo.RecordHeader{{Key: key, Value: value}}}
		if byClient := EventTime(&r); direct != byClient || direct < 0 || direct > maxMillis {
			t.Errorf("the event times are %d and %d", direct, byClient)
		}
	})
}
