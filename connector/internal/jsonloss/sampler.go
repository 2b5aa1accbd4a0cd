package jsonloss

import (
	"reflect"

	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

const (
	// firstSamples is how many documents are checked at the start of an input.
	firstSamples = 100
	// sampleEvery is the distance between later samples. It is prime, so that the samples do not
	// follow a period of the input.
	sampleEvery = 251
)

// Sampler warns, once per field, if a sample of a source's documents leaves fields zero by mistake.
// One goroutine uses it. The zero value checks nothing.
type Sampler struct {
	typ     reflect.Type
	checker *jsonfields.Checker
	warn    func(string)
	warned  map[string]bool
	// checked counts the samples since Start, and skip the documents before the next sample.
	checked, skip int
}

// Start begins an input whose documents are decoded into t.
func (s *Sampler) Start(t reflect.Type, warn func(message string)) {
	if s.typ != t {
		s.typ = t
		s.checker = jsonfields.NewChecker(t)
		s.warned = map[string]bool{}
	}
	s.warn, s.checked, s.skip = warn, 0, 0
}

// Observe takes documents that were decoded without an error. It does nothing if s is nil.
func (s *Sampler) Observe(documents ...[]byte) {
	if s == nil || s.checker == nil {
		return
	}
	for s.skip < len(documents) {
		for _, m := range s.checker.Check(documents[s.skip]) {
			if !s.warned[m.Subject] {
				s.warned[m.Subject] = true
				s.warn("in a JSON record, " + m.Text + "; codec.StrictJSON refuses such records")
			}
		}
		documents, s.skip = documents[s.skip+1:], 0
		s.checked++
		if s.checked >= firstSamples {
			s.skip = sampleEvery - 1
		}
	}
	s.skip -= len(documents)
}
