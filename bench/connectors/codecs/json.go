package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"slices"

	"github.com/bytedance/sonic"
	"github.com/bytedance/sonic/encoder"
	goccy "github.com/goccy/go-json"

	"github.com/weirstream/weir/codec"
)

// jsonGroups compares codec.JSON with the libraries.
//
// goccy and "sonic std" give the results of encoding/json, as Weir does. By default, sonic neither sorts the keys of
// maps, nor escapes HTML, nor validates strings. The contenders with "buffer" avoid the allocation of Marshal.
func jsonGroups[T any](name string, values []T, srcs [][]byte) []group {
	c := codec.JSON[T]().(codec.BatchDecoder[T])
	if !slices.EqualFunc(encodeAll(c, values), marshalAll(values), bytes.Equal) {
		log.Fatal("codec.JSON writes other bytes than encoding/json")
	}
	const std = encoder.SortMapKeys | encoder.EscapeHTML | encoder.CompactMarshaler | encoder.ValidateString
	return []group{
		{name + " decode", []contender{
			decoding("weir", values, srcs, c.DecodeBatch),
			decoding("weir, one by one", values, srcs, byDecode(c)),
			decoding("goccy", values, srcs, oneByOne[T](goccy.Unmarshal)),
			decoding("sonic std", values, srcs, oneByOne[T](sonic.ConfigStd.Unmarshal)),
			decoding("sonic default", values, srcs, oneByOne[T](sonic.Unmarshal)),
		}},
		{name + " encode", []contender{
			encodingBy("weir", values, c),
			encoding("goccy", values, byMarshal[T](goccy.Marshal)),
			encoding("goccy, buffer", values, goccyInto[T]()),
			encoding("sonic std", values, byMarshal[T](sonic.ConfigStd.Marshal)),
			encoding("sonic std, buffer", values, sonicInto[T](std)),
			encoding("sonic default", values, byMarshal[T](sonic.Marshal)),
			encoding("sonic default, buffer", values, sonicInto[T](0)),
		}},
	}
}

// flatGroups is jsonGroups for the record of the Kafka benchmarks, which has 85 bytes and a member that the job skips.
func flatGroups() []group {
	type visit struct {
		Key string `json:"key"`
		TS  int64  `json:"ts"`
		Val int64  `json:"val"`
	}
	var values []visit
	var srcs [][]byte
	for i := range int64(records) {
		v := visit{fmt.Sprint("user-", i*7919%100_000), 1_700_000_000_000 + i, i * 31 % 1000}
		values = append(values, v)
		srcs = append(srcs, fmt.Appendf(nil, `{"key":%q,"ts":%d,"val":%d,"url":"/a/quite/ordinary/page/%d"}`, v.Key, v.TS, v.Val, i%1000))
	}
	return jsonGroups("flat", values, srcs)
}

// byMarshal does not copy the result, which a sink could pass on as it is.
func byMarshal[T any](marshal func(any) ([]byte, error)) func([]byte, *T) ([]byte, error) {
	return func(_ []byte, v *T) ([]byte, error) { return marshal(v) }
}

// sonicInto gives sonic an empty buffer for each record, because sonic escapes and validates the whole buffer.
func sonicInto[T any](options encoder.Options) func([]byte, *T) ([]byte, error) {
	var buffer []byte
	return func(dst []byte, v *T) ([]byte, error) {
		buffer = buffer[:0]
		err := encoder.EncodeInto(&buffer, v, options)
		return append(dst, buffer...), err
	}
}

// appender is a writer that appends to itself.
type appender []byte

func (a *appender) Write(b []byte) (int, error) {
	*a = append(*a, b...)
	return len(b), nil
}

func goccyInto[T any]() func([]byte, *T) ([]byte, error) {
	var out appender
	e := goccy.NewEncoder(&out)
	return func(dst []byte, v *T) ([]byte, error) {
		out = dst
		err := e.Encode(v)
		return out, err
	}
}

// marshalAll encodes each value with encoding/json.
func marshalAll[T any](values []T) (srcs [][]byte) {
	for _, v := range values {
		src, err := json.Marshal(v)
		must(err)
		srcs = append(srcs, src)
	}
	return srcs
}
