package trippb

import "google.golang.org/protobuf/encoding/protojson"

// MarshalJSON is a method as protoc-gen-go-json generates it.
func (x *Ticket) MarshalJSON() ([]byte, error) { return protojson.Marshal(x) }

// UnmarshalJSON ignores unknown members.
func (x *Ticket) UnmarshalJSON(text []byte) error {
	return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(text, x)
}
