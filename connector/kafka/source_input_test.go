package kafka

import (
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// The snapshots of earlier releases have no description of the input.
func TestStoredTopicsShowOtherInput(t *testing.T) {
	stored := Enumeration{Started: true, Known: []Identity{{Topic: "monday"}}}
	data, err := enumerationCodec{}.Append(nil, stored)
	expect.NoError(t, err)
	for topic, want := range map[string]string{"monday": "", "tuesday": "it has not read the topics tuesday"} {
		c := newSourceConfig(topic, []SourceOption{Until(Latest())})
		if got, err := (inputCodec{config: &c}).InputChange(t.Context(), data); got != want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", topic, got, err, want)
		}
		if err := c.checkBoundedTopics(&stored); (err == nil) != (want == "") {
			t.Errorf("%s: the restore ends with %v", topic, err)
		}
	}
}

// Snapshots store the text.
func TestDescriptionOfTheInput(t *testing.T) {
	c := newSourceConfig("b", []SourceOption{Topics("a"), Pattern("c.*"), StartAt(Committed("g", Earliest())), Until(Latest())})
	const want = "the topics a, b, ^(?:c.*)$ starting at the offsets committed by group g, or else earliest until latest"
	if got := (inputCodec{config: &c}).DescribeInput(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
