package setaside

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/dump"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// line is the JSON encoding of a bad record.
type line struct {
	Version   int    `json:"version"`
	Job       string `json:"job"`
	Operator  string `json:"operator"`
	Error     string `json:"error"`
	Key       string `json:"key,omitempty"`
	EventTime string `json:"event_time,omitempty"`
	Split     string `json:"split,omitempty"`
	Position  string `json:"position,omitempty"`

	Record          json.RawMessage `json:"record,omitempty"`
	RecordDump      string          `json:"record_dump,omitempty"`
	RecordProtobuf  []byte          `json:"record_protobuf,omitzero"`
	Partner         json.RawMessage `json:"partner,omitempty"`
	PartnerDump     string          `json:"partner_dump,omitempty"`
	PartnerProtobuf []byte          `json:"partner_protobuf,omitzero"`

	Data       *string `json:"data,omitempty"`
	DataBase64 []byte  `json:"data_base64,omitempty"`
}

// encodeLine returns the line of a record without its line end. No record causes an error.
func encodeLine(job string, r stage.BadRecord) (string, error) {
	l := line{
		Version: 1, Job: job, Operator: r.Operator,
		Error: validText(redact.Message(fmt.Sprint(r.Err))), // Sprint recovers a panic of the Error method.
		Key:   validText(r.Key), Split: validText(r.Split), Position: validText(r.Position), EventTime: encodeTime(r.EventTime),
	}
	l.Record, l.RecordDump, l.RecordProtobuf = encodeValue(r.Value)
	l.Partner, l.PartnerDump, l.PartnerProtobuf = encodeValue(r.Partner)
	if !utf8.Valid(r.Data) {
		l.DataBase64 = r.Data
	} else if r.Data != nil {
		l.Data = new(string(r.Data))
	}
	return marshal(l)
}

// EncodeRecord returns the line, without its line end, that a dry run writes for the record to which
// pointer points. A stage.BadRecord has its usual line, and any other record a subset of its members.
func EncodeRecord(job string, pointer any, eventTime int64) (string, error) {
	if bad, ok := pointer.(*stage.BadRecord); ok {
		return encodeLine(job, *bad)
	}
	data, text, binary := encodeValue(pointer)
	return marshal(struct {
		EventTime      string          `json:"event_time,omitempty"`
		Record         json.RawMessage `json:"record,omitempty"`
		RecordDump     string          `json:"record_dump,omitempty"`
		RecordProtobuf []byte          `json:"record_protobuf,omitzero"`
	}{encodeTime(eventTime), data, text, binary})
}

func encodeTime(millis int64) string {
	if millis == connector.NoTimestamp {
		return ""
	}
	return time.UnixMilli(millis).UTC().Format("2006-01-02T15:04:05.000Z")
}

func marshal(v any) (string, error) {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return strings.TrimSuffix(b.String(), "\n"), err
}

// validText quotes a text that is not valid UTF-8, because JSON would replace its invalid bytes.
func validText(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	return strconv.Quote(s)
}

// encodeValue encodes the value to which pointer points, if it is not nil. data is nil if JSON cannot
// write the value. A Protobuf message also has its binary encoding. Any other value also has its
// dump, unless decoding data gives the same value.
func encodeValue(pointer any) (data json.RawMessage, text string, binary []byte) {
	if pointer == nil {
		return nil, "", nil
	}
	v := reflect.ValueOf(pointer).Elem()
	cyclic := cycleWalk{}.finds(v)
	if !cyclic {
		binary = messageBytes(v.Interface())
	}
	if binary == nil { // The dump precedes the JSON, because a marshaling method may change the value.
		text = dump.Value(v.Interface())
	}
	if cyclic {
		return nil, text, nil
	}
	defer func() { _ = recover() }() // If a method of the value panics, the results so far are complete.
	// The brackets check that the line, which is one level deeper, is not too deep to be read.
	if s, err := marshal(pointer); err == nil && utf8.ValidString(s) && json.Valid([]byte("["+s+"]")) {
		data = json.RawMessage(s)
		decoded := reflect.New(v.Type())
		if binary == nil && json.Unmarshal([]byte(s), decoded.Interface()) == nil && dump.Value(decoded.Elem().Interface()) == text {
			text = ""
		}
	}
	return data, text, binary
}

// cycleWalk finds cycles among the fields that JSON writes. Package json misses a cycle through a
// MarshalJSON method, and the stack overflow would end the process. An entry is true while the walk
// is below its reference.
type cycleWalk map[reference]bool

type reference struct {
	address uintptr
	length  int
	of      reflect.Type
}

func (w cycleWalk) finds(v reflect.Value) bool {
	kind := v.Kind()
	if kind == reflect.Pointer || kind == reflect.Map || kind == reflect.Slice {
		ref := reference{address: v.Pointer(), of: v.Type()}
		if kind == reflect.Slice {
			ref.length = v.Len()
		}
		if below, seen := w[ref]; seen {
			return below
		}
		w[ref] = true
		defer func() { w[ref] = false }()
	}
	switch kind {
	case reflect.Pointer, reflect.Interface:
		return w.finds(v.Elem())
	case reflect.Slice, reflect.Array, reflect.Map:
		if v.Type().Elem().Kind() <= reflect.Complex128 {
			return false
		}
		for _, element := range v.Seq2() {
			if w.finds(element) {
				return true
			}
		}
	case reflect.Struct:
		for f, value := range v.Fields() {
			if jsonfields.Reachable(f) && w.finds(value) {
				return true
			}
		}
	}
	return false
}
