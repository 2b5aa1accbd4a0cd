// Package messagejson handles the JSON of Protobuf messages.
//
// A message with the opaque API hides its data from encoding/json and from the libraries that follow it. These
// libraries have no hook for a foreign type, so [Opaque] corrects their result: it walks the document beside the value,
// and lets protojson write or read each such message. All rules for tags, embedding and map keys thus remain those of
// the library.
package messagejson

import (
	"bytes"
	"encoding/json"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// Append appends the JSON of m as one line. It removes the spaces that protojson varies between builds.
func Append(dst []byte, m proto.Message, options protojson.MarshalOptions) ([]byte, error) {
	text, err := options.Marshal(m)
	if err != nil {
		return dst, err
	}
	out := bytes.NewBuffer(dst)
	err = json.Compact(out, text)
	return out.Bytes(), err
}
