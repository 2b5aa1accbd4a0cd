//go:build long

package hybrid_test

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/eventtime/timestamps"
)

// able differs from the default in every ability.
type able struct {
	*datagen.Sequence[string]
	ability.Declaration
}

func (*able) CanRewind() bool                         { return false }
func (*able) ReassignSplits() bool                    { return true }
func (*able) MayReload() bool                         { return true }
func (*able) ReportsBacklog() bool                    { return true }
func (*able) InProcess() (string, bool)               { return "it is a test", true }
func (*able) AppendEvent([]byte, any) ([]byte, error) { return nil, nil }
func (*able) DecodeEvent([]byte) (any, error)         { return "event", nil }

// answerOf returns the answer of a source for one field of ability.Set.
func answerOf(source any, field string) string {
	switch value := reflect.ValueOf(ability.Of(source)).FieldByName(field).Interface().(type) {
	case func() bool:
		return fmt.Sprint(value())
	case func() (string, bool):
		return fmt.Sprint(value())
	case connector.EventCodec:
		_, err := value.DecodeEvent([]byte{6, 0, 0, 0}) // In a chain, this is an event of the first source.
		return fmt.Sprint(err == nil)
	default:
		return fmt.Sprint(value)
	}
}

func TestWrappersPreserveEachAbility(t *testing.T) {
	plain := struct{ *datagen.Sequence[string] }{datagen.FromSlice([]string{"a"})}
	full := &able{Sequence: plain.Sequence}
	full.Declaration = ability.Declare(full, ability.Private{Timestamps: timestamps.Absent, Warnings: []string{"unused"}, Invalid: errors.New("invalid")})
	limit := ratelimit.PerSecond(1)
	for field := range reflect.TypeFor[ability.Set]().Fields() {
		if answerOf(full, field.Name) == answerOf(plain, field.Name) {
			t.Errorf("%s: the two sources of the test do not differ", field.Name)
		}
		for _, c := range []struct{ source, wrapper any }{
			{plain, hybrid.New(plain)},
			{full, hybrid.New(full)},
			{plain, ratelimit.Limit(plain, limit)},
			{full, ratelimit.Limit(full, limit)},
		} {
			if got, want := answerOf(c.wrapper, field.Name), answerOf(c.source, field.Name); got != want {
				t.Errorf("%s of a %T around a %T: got %s, want %s", field.Name, c.wrapper, c.source, got, want)
			}
		}
	}
}
