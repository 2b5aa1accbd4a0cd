package kafka

import (
	"strconv"
	"strings"
	"testing"
)

func TestErrorsQuoteAnExcerpt(t *testing.T) {
	huge := strings.Repeat("x", 20_000)
	_, column := checkKeyColumns([]byte(`{"`+huge+`":1}`), struct{ ID int }{}, true)
	_, number := strconv.Atoi(huge)
	for _, err := range []error{envelopeError(huge), column, &UndecodableError{Err: number}} {
		if text := err.Error(); len(text) > 500 || !strings.Contains(text, "(20000 bytes)") {
			t.Errorf("got %.600s", text)
		}
	}
}
