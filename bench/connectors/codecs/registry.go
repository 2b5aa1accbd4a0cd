package main

import (
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/bench/internal/eventpb"
	"github.com/weirstream/weir/bench/internal/events"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/connector/kafka/registry/protoschema"
)

// registryGroups compares the codecs of the schema registry at url with each other, and with the Protobuf library alone.
func registryGroups(url string, values []events.Event) []group {
	r, err := registry.New(sr.URLs(url))
	must(err)
	asJSON, err := registry.JSON[events.Event](r, registry.Subject("json"))
	must(err)
	asAvro, err := registry.Avro[events.Event](r, registry.Subject("avro"))
	must(err)
	asLatest, err := registry.Avro[events.Event](r, registry.Subject("avro"), registry.UseLatest())
	must(err)
	asProtobuf, err := protoschema.New(r, &eventpb.Event{}, registry.Subject("protobuf"))
	must(err)
	generated, err := protobuf.New(&eventpb.Event{}, protobuf.VTProtobuf())
	must(err)
	asGenerated, err := protoschema.Wrap(r, generated, registry.Subject("protobuf"))
	must(err)

	var messages []*eventpb.Event
	var unframed [][]byte
	for _, e := range values {
		m := eventpb.From(e)
		src, err := proto.Marshal(m)
		must(err)
		messages = append(messages, m)
		unframed = append(unframed, src)
	}
	return []group{
		{"registry decode", []contender{
			decodingBy("json", values, asJSON),
			decodingBy("avro", values, asAvro),
			decodingBy("protobuf", messages, asProtobuf),
			decodingBy("protobuf, vtprotobuf", messages, asGenerated),
			decoding("protobuf, library alone", messages, unframed, oneByOne[*eventpb.Event](func(src []byte, v any) error {
				m := new(eventpb.Event)
				*v.(**eventpb.Event) = m
				return proto.Unmarshal(src, m)
			})),
		}},
		{"registry encode", []contender{
			encodingBy("json", values, asJSON),
			encodingBy("avro", values, asAvro),
			encodingBy("avro, latest schema", values, asLatest),
			encodingBy("protobuf", messages, asProtobuf),
			encodingBy("protobuf, vtprotobuf", messages, asGenerated),
			encoding("protobuf, library alone", messages, func(dst []byte, m **eventpb.Event) ([]byte, error) {
				return proto.MarshalOptions{}.MarshalAppend(dst, *m)
			}),
		}},
	}
}

func decodingBy[T any](name string, values []T, c codec.Codec[T]) contender {
	return decoding(name, values, encodeAll(c, values), byDecode(c))
}
