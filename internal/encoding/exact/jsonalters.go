package exact

import (
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// AlteredByJSON returns a sorted phrase for each effect of JSON that the layout lacks, and on which a program may
// rely. It leaves out mere losses, such as that of a time's zone or of invalid UTF-8.
func (l *Layout) AlteredByJSON() (effects []string) {
	for t, part := range l.Parts {
		effects = append(effects, part.alteredByJSON(t)...)
	}
	slices.Sort(effects)
	return slices.Compact(effects)
}

func (p *Part) alteredByJSON(t reflect.Type) (effects []string) {
	ignoresMethods := p.Leaf == NoLeaf && (marshaler.AnyJSON(t) || marshaler.AnyText(t))
	ignoresUnmarshaler := p.Leaf != JSON && marshaler.ReadsJSONOneWay(t)
	if ignoresMethods || ignoresUnmarshaler {
		effects = append(effects, "passes "+t.String()+" through its marshaling methods")
	}
	for i, use := range p.Fields {
		if f := t.Field(i); use != Omitted && jsonfields.TagOf(f).Excluded {
			effects = append(effects, "drops the hidden field "+strings.TrimPrefix(t.Name()+"."+f.Name, "."))
		}
	}
	return effects
}
