//go:build long

package kafka

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// rawKeyed is a message whose key passes unchanged, while its value is decoded.
type rawKeyed = Message[[]byte, string]

func (c *cluster) messages(topic string, values codec.Codec[string], opts ...SourceOption) ([]rawKeyed, error) {
	source := MessageSource(topic, codec.Bytes(), values, append(opts, Until(Latest()), c.brokers())...)
	run, err := connectortest.StartSource(source, 1, nil, nil)
	if err != nil {
		return nil, err
	}
	defer run.Close()
	err = run.Run(c.deadline())
	return run.Values(), err
}

func TestMessageSource(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		topic := c.topic(1)
		id := []byte{0, 0, 0, 0, 1}
		c.record(&kgo.Record{Topic: topic, Key: []byte{}, Value: []byte{}, Headers: []kgo.RecordHeader{
			{Key: valueSchemaHeader, Value: id}, {Key: "a"},
			{Key: keySchemaHeader, Value: id}, {Key: "a", Value: []byte{}},
		}})
		other := []kgo.RecordHeader{{Key: "b", Value: []byte("1")}}
		c.record(&kgo.Record{Topic: topic, Key: []byte("k"), Headers: other})
		c.record(&kgo.Record{Topic: topic, Value: []byte("v")})
		want := []rawKeyed{
			{Key: []byte{}, Headers: []Header{{"a", nil}, {keySchemaHeader, id}, {"a", []byte{}}}},
			{Key: []byte("k"), Tombstone: true, Headers: []Header{{"b", []byte("1")}}},
			{NoKey: true, Value: "v"},
		}
		if got, err := c.messages(topic, codec.String()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %#v and %v, want %#v", got, err, want)
		}
		want = []rawKeyed{want[0], want[2]}
		if got, err := c.messages(topic, codec.String(), SkipTombstones()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("without tombstones: got %#v and %v, want %#v", got, err, want)
		}
		_, err := c.messages(topic, codec.JSON[string]())
		if undecodable, ok := errors.AsType[*UndecodableError](err); !ok || undecodable.Offset != 0 {
			t.Errorf("invalid JSON gives %v", err)
		}
	})
}

func TestMessageSink(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1)
	headers := []Header{{valueSchemaHeader, []byte("v")}, {keySchemaHeader, []byte("k")}, {"a", nil}}
	sink := MessageSink(topic, codec.Bytes(), codec.String(), c.brokers())
	c.mustWrite(writeBatches(c, sink, &connectortest.Context{}, []rawKeyed{
		{Key: []byte("first"), Value: "v", Headers: headers},
		{Key: []byte("given"), NoKey: true, Value: "ignored", Tombstone: true},
		{Key: []byte{}},
		{Key: nil},
	}))
	var got []string
	for _, r := range c.fetch(topic) {
		line := fmt.Sprintf("%s nil=%v, %s nil=%v, %s", r.Key, r.Key == nil, r.Value, r.Value == nil, r.Headers)
		got = append(got, line)
	}
	const want = `first nil=false, v nil=false, [{__key_schema_id k} {a }]
given nil=false,  nil=true, []
 nil=false,  nil=false, []
 nil=true,  nil=false, []`
	if text := strings.Join(got, "\n"); text != want {
		t.Errorf("got\n%s\nwant\n%s", text, want)
	}
	if headers[0].Key != valueSchemaHeader {
		t.Errorf("the sink has changed the message's headers to %s", headers)
	}
}

func TestMessageOptionsAreChecked(t *testing.T) {
	parallel(t)
	keys, values := codec.Bytes(), codec.String()
	for want, err := range map[string]error{
		"a codec is nil":                MessageSource[[]byte]("t", nil, values).config.err,
		"remove kafka.DecodeTombstones": MessageSource("t", keys, values, DecodeTombstones()).config.err,
		"needs a topic":                 MessageSink("", keys, values).config.Err,
		"set the field Tombstone":       MessageSink("t", keys, values).TombstoneIf(nil).config.Err,
	} {
		expect.Error(t, err, want)
	}
}
