package setaside

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/filesink"
)

// committable is a staged file and its destination. The parameters of a URL may be secret, so they
// are not stored.
type committable struct {
	dir           string
	hasParameters bool
	file          filesink.Committable
}

func (c committable) String() string { return fmt.Sprintf("%s in %s", c.file, c.dir) }

// storedCommittable is the JSON encoding of a committable.
type storedCommittable struct {
	Dir           string          `json:"dir"`
	HasParameters bool            `json:"has_parameters,omitempty"`
	File          json.RawMessage `json:"file"`
}

type committableCodec struct{}

// NeverExpires lets the sink take records during a long restore. A staged file has no timeout.
func (committableCodec) NeverExpires() {}

func fileCodec() codec.Codec[filesink.Committable] {
	return new(filesink.Sink[string]).CommittableCodec()
}

func (committableCodec) Format() codec.Format { return codec.Format{ID: "weir.setaside", Version: 1} }

func (committableCodec) Append(dst []byte, c committable) ([]byte, error) {
	file, err := fileCodec().Append(nil, c.file)
	if err != nil {
		return dst, err
	}
	data, err := json.Marshal(storedCommittable{c.dir, c.hasParameters, file})
	return append(dst, data...), err
}

func (committableCodec) Decode(src []byte) (committable, error) {
	var s storedCommittable
	if err := json.Unmarshal(src, &s); err != nil {
		return committable{}, fmt.Errorf("decode the committable of bad records: %w", err)
	}
	if s.Dir == "" {
		return committable{}, errors.New("decode the committable of bad records: it has no directory")
	}
	file, err := fileCodec().Decode(s.File)
	return committable{s.Dir, s.HasParameters, file}, err
}
