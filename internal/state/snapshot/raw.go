package snapshot

import (
	"github.com/weirstream/weir/codec"
)

// RawGroup holds the sections of one operator and key group in memory, uncompressed. It lets state
// that is stored in another format be read through a Scanner or GroupReader.
type RawGroup struct {
	group    int
	operator string
	key      codec.Format
	sections []byte
}

// NewRawGroup returns an empty RawGroup. key is the format of the operator's keys.
func NewRawGroup(group int, operator string, key codec.Format) *RawGroup {
	return &RawGroup{group: group, operator: operator, key: key}
}

// Section appends a section with count entries. It copies data and always returns nil.
func (r *RawGroup) Section(st State, count int, data []byte) error {
	r.sections = append(appendSectionHeader(r.sections, r.operator, &r.key, &st, count, len(data)), data...)
	return nil
}

// Scan is like FileReader.Scan.
func (r *RawGroup) Scan() *Scanner {
	return &Scanner{group: r.group, operator: r.operator, raw: r.sections}
}

// Read is like FileReader.ReadOperator.
func (r *RawGroup) Read() *GroupReader {
	return &GroupReader{Group: r.group, sections: parser{src: r.sections}}
}
