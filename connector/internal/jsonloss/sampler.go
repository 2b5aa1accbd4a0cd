package jsonloss

import (
	"bytes"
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
	// opening is the start of a document whose first member fills a field, such as {"shop". It may be nil.
	opening []byte
	// foundUnmatched is true once ObserveZeros has found a document that fills no field. It then stops, because a scan
	// of each such document would slow down an input that has many.
	foundUnmatched bool
}

// Start begins an input whose documents are decoded into t.
func (s *Sampler) Start(t reflect.Type, warn func(message string)) {
	if s.typ != t {
		s.typ = t
		s.checker = jsonfields.NewChecker(t)
		s.warned = map[string]bool{}
		s.opening, s.foundUnmatched = nil, false
	}
	s.warn, s.checked, s.skip = warn, 0, 0
}

// Observe takes documents that were decoded without an error. It does nothing if s is nil.
func (s *Sampler) Observe(documents ...[]byte) {
	if s == nil || s.checker == nil {
		return
	}
	for s.skip < len(documents) {
		s.check(documents[s.skip])
		documents, s.skip = documents[s.skip+1:], 0
		s.checked++
		if s.checked >= firstSamples {
			s.skip = sampleEvery - 1
		}
	}
	s.skip -= len(documents)
}

// ObserveZeros finds a document that fills no field, such as a total below the records, even if it is not in the
// sample. Such a document leaves its value zero, so only those of zero values are read. slice points to a slice that
// ends with the values of the documents. ObserveZeros does nothing if s is nil.
func (s *Sampler) ObserveZeros(slice any, documents [][]byte) {
	if s == nil || !s.checker.HasFields() {
		return
	}
	values := reflect.ValueOf(slice).Elem()
	first := values.Len() - len(documents)
	for i := 0; i < len(documents) && !s.foundUnmatched; i++ {
		if s.opening == nil {
			s.learnOpening(documents[i])
		} else if bytes.HasPrefix(documents[i], s.opening) {
			continue // Most documents begin alike, and reflection would add a tenth to the cost of a short document.
		}
		v := values.Index(first + i)
		for v.Kind() == reflect.Pointer && !v.IsNil() {
			v = v.Elem()
		}
		if v.IsZero() {
			s.observeZero(documents[i])
		}
	}
}

func (s *Sampler) learnOpening(document []byte) {
	if name, ok := s.checker.FirstMatch(document); ok {
		s.opening = []byte(`{"` + string(name) + `"`)
	}
}

func (s *Sampler) observeZero(document []byte) {
	if _, fillsAField := s.checker.FirstMatch(document); fillsAField {
		return
	}
	s.foundUnmatched = s.check(document)
}

// check warns of the new mistakes in a document, and reports whether it has any mistake.
func (s *Sampler) check(document []byte) bool {
	mistakes := s.checker.Check(document)
	for _, m := range mistakes {
		if !s.warned[m.Subject] {
			s.warned[m.Subject] = true
			s.warn("in a JSON record, " + m.Text + "; codec.StrictJSON refuses such records")
		}
	}
	return len(mistakes) > 0
}
