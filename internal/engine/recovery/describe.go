package recovery

import (
	"fmt"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/location"
)

// Describer gives human-readable descriptions of data that only connectors can decode. Its methods
// return "" for data that they cannot decode.
type Describer interface {
	// Split returns the id of a split and the position at which reading resumes.
	Split(operator string, data []byte) (id, position string)
	// Committable returns a name for the transaction or file to be committed.
	Committable(operator string, data []byte) string
}

// committableName returns a human-readable name for c, or "" if there is none.
func (o *StartOptions) committableName(op string, c snapshot.Committable) string {
	if o.Describer == nil {
		return ""
	}
	return o.Describer.Committable(op, c.Data)
}

// userPath returns the path of a snapshot in the format that -s accepts.
func (o *StartOptions) userPath(r Ref) string {
	if r.External {
		return r.Path
	}
	return location.Join(o.Blobs.String(), r.Path)
}

// inputBetween describes, for each split, the input that sources read between two snapshots. A nil
// from means the beginning of the input.
func inputBetween(d Describer, from, to *snapshot.Metadata) []string {
	if d == nil {
		return nil
	}
	begin := map[string]string{}
	if from != nil {
		eachSplit(d, from, func(name, position string) { begin[name] = position })
	}
	var out []string
	eachSplit(d, to, func(name, position string) {
		since, ok := begin[name]
		switch {
		case !ok:
			out = append(out, fmt.Sprintf("%s up to %s", name, position))
		case since != position:
			out = append(out, fmt.Sprintf("%s from %s to %s", name, since, position))
		}
	})
	return out
}

func eachSplit(d Describer, m *snapshot.Metadata, fn func(name, position string)) {
	for _, op := range m.Operators {
		for _, sub := range op.Subtasks {
			for _, data := range sub.Splits {
				if id, position := d.Split(op.ID, data); id != "" {
					fn(fmt.Sprintf("source %s, %s", op.ID, id), position)
				}
			}
		}
	}
}
