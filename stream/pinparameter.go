package stream

import (
	"fmt"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// pinParameter stores the value of an operator's parameter with a state, and makes a restore refuse
// any other value. parameter names it in the error.
func pinParameter(f *entry.Field, value, parameter string) {
	convert := f.Convert
	f.Detail = value
	f.Convert = func(stored snapshot.State) (entry.Conversion, error) {
		if stored.Detail != value {
			return entry.Conversion{}, fmt.Errorf("%s cannot change (give the operator another id to start it without state)", parameter)
		}
		return convert(stored)
	}
}
