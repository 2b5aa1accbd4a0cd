package logical

import (
	"context"
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/health"
)

// warnOfValues names the columns whose fields may get other values than the job expects.
func (c *tableCatalog) warnOfValues(ctx context.Context) {
	for _, t := range c.tables {
		for _, f := range t.decoder.fields {
			if f.keepsPadding() {
				health.WarnOnce(ctx, fmt.Sprintf("column %q of table %s has the type %s, so a shorter value arrives padded with spaces, which SQL ignores in a comparison "+
					"and Go does not; remove them with strings.TrimRight, or give the field a type whose method UnmarshalText removes them",
					f.column.Name, t.Name, f.column.Declared))
			}
		}
	}
}

// keepsPadding reports whether the field, or its elements, get the trailing spaces of a char(n).
func (f *fieldDecoder) keepsPadding() bool {
	if !f.column.Type.Scalar().Padded {
		return false
	}
	if f.column.Type.Element == nil {
		return keepsText(f.typ)
	}
	keeps := false
	visitTypes(f.typ, "", nil, func(_ string, t reflect.Type) { keeps = keeps || keepsText(t) })
	return keeps
}
