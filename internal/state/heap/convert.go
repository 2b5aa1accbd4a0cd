package heap

import (
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// converter converts the stored values of a section to the current format of its field.
type converter struct {
	of   snapshot.State
	conv entry.Conversion
	buf  []byte
	// step is Options.OnRestore.
	step func() error
}

// converterOf returns the converter from a stored state to the field f. The converter is cached,
// because all sections of a state usually have the same format.
func (c *core) converterOf(f *entry.Field, st snapshot.State) (*converter, error) {
	if have := c.converters[f.Name]; have != nil && have.of == st {
		return have, nil
	}
	conv, err := f.Conversion(st)
	if err != nil {
		return nil, err
	}
	if c.converters == nil {
		c.converters = map[string]*converter{}
	}
	made := &converter{of: st, conv: conv, step: c.onRestore}
	c.converters[f.Name] = made
	return made, nil
}

// value returns a stored value in the current format. The result is valid until the next call.
func (v *converter) value(stored []byte) (_ []byte, err error) {
	if v.conv.Same() {
		return stored, nil
	}
	if v.step != nil {
		if err := v.step(); err != nil {
			return nil, err
		}
	}
	v.buf, err = v.conv.Append(v.buf[:0], stored)
	return v.buf, err
}
