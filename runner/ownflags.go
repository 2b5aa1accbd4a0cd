package runner

import (
	"flag"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/buildinfo"
)

// ownFlag is one use of a flag that the job defines.
type ownFlag struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// recordedValue records the uses of a job's own flag, for flagsChecksum and for the children on Flink.
type recordedValue struct {
	flag.Value
	name string
	uses *[]ownFlag
}

func (v recordedValue) Set(text string) error {
	*v.uses = append(*v.uses, ownFlag{v.name, text})
	return v.Value.Set(text)
}

// IsBoolFlag reports whether the recorded flag may be given without a value.
func (v recordedValue) IsBoolFlag() bool {
	b, ok := v.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}

// String accepts the zero value, on which package flag calls it.
func (v recordedValue) String() string {
	if v.Value == nil {
		return ""
	}
	return v.Value.String()
}

// flagsChecksum returns declare.Job.Flags. It goes by the text of the flags, because the String method of a flag.Func
// shows no value, and a default may differ between the processes of one job.
func (p *program) flagsChecksum(typed []ownFlag) string {
	words := slices.Clone(p.leadingArgs)
	// Only the uses of one flag have an order.
	byName := func(a, b ownFlag) int { return strings.Compare(a.Name, b.Name) }
	for _, f := range slices.SortedStableFunc(slices.Values(typed), byName) {
		words = append(words, dashes(f.Name), f.Value)
	}
	return buildinfo.Arguments(words)
}
