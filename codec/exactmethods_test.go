package codec_test

// This file tests the types whose JSON methods do something on which a program relies.

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/exact"
)

// mailbox derives a hidden field.
type mailbox struct {
	Address string
	Seen    map[int]bool
	Domain  string `json:"-"`
}

func (m *mailbox) UnmarshalJSON(text []byte) error {
	type plain mailbox
	err := json.Unmarshal(text, (*plain)(m))
	_, m.Domain, _ = strings.Cut(m.Address, "@")
	return err
}

func TestStoredJSONKeepsAFieldThatUnmarshalJSONDerives(t *testing.T) {
	v := mailbox{Address: "a@example.com", Domain: "example.com"}
	wantSame(t, readBack(t, codec.JSON[mailbox](), codec.InState[mailbox](), v), v)
}

// maybeValue does not marshal a value that is not set.
type maybeValue[T any] struct {
	V   T
	Set bool
}

func (m maybeValue[T]) MarshalJSON() ([]byte, error) {
	if !m.Set {
		return []byte("null"), nil
	}
	return json.Marshal(m.V)
}

func (m *maybeValue[T]) UnmarshalJSON(text []byte) error {
	m.Set = string(text) != "null"
	return json.Unmarshal(text, &m.V)
}

// blankLevel has the empty text for 1, and cannot read the text of 0.
type blankLevel int

func (l blankLevel) MarshalText() ([]byte, error) {
	return []byte(map[blankLevel]string{0: "invalid"}[l]), nil
}

func (l *blankLevel) UnmarshalText(text []byte) error {
	if len(text) > 0 {
		return fmt.Errorf("unknown level %q", text)
	}
	*l = 1
	return nil
}

func TestAnEnumerationWithoutZeroMayBeUnset(t *testing.T) {
	type before struct{ Tier maybeValue[tierFromOne] }
	type after struct {
		Tier  maybeValue[tierFromOne]
		Added tierFromOne
	}
	for _, tier := range []maybeValue[tierFromOne]{{}, {1, true}} {
		wantSame(t, codec.RoundTripsByPlan(codec.InState[before](), before{tier}), true)
		for _, from := range []codec.Codec[before]{codec.JSON[before](), codec.InState[before]()} {
			got := readBack(t, from, codec.InState[after](), before{tier})
			wantSame(t, got, after{Tier: tier})
			wantKept(t, got)
		}
	}
	wantKept(t, map[int]blankLevel{1: 1})
}

// familyTree omits and rebuilds a cycle that no tag shows.
type familyTree struct {
	Parent   *familyTree
	Children map[int]*familyTree
}

func (f *familyTree) MarshalJSON() ([]byte, error) { return json.Marshal(f.Children) }

func (f *familyTree) UnmarshalJSON(text []byte) error {
	err := json.Unmarshal(text, &f.Children)
	for _, child := range f.Children {
		child.Parent = f
	}
	return err
}

func TestJSONMethodsMayHandleACycle(t *testing.T) {
	root := &familyTree{}
	root.Children = map[int]*familyTree{1: {Parent: root, Children: map[int]*familyTree{}}}
	wantKept(t, root)
}

type publicLogin struct{ User, Password string }

func (l publicLogin) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct{ User string }{l.User})
}

func TestValuesThatAMarshalerHidesAreNamed(t *testing.T) {
	for _, f := range []codec.Format{codec.InState[map[int]publicLogin]().Format(), codec.InState[[]maskedText]().Format()} {
		if got := fmt.Sprint(exact.Warnings(f.Schema)); !strings.Contains(got, "is stored whole in state") {
			t.Errorf("the warnings for %s are %s", f.Describe(), got)
		}
	}
	wantSame(t, exact.Warnings(codec.InState[map[int]maybeValue[string]]().Format().Schema), nil)
}
