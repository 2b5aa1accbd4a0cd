package config

import (
	"errors"
	"testing"
)

func TestToolsIgnoreTheKeysOfIDs(t *testing.T) {
	s := New()
	if err := errors.Join(s.ParseFile("f", []byte("bad-records.a.dir: x")), s.Environ([]string{"WEIR_BAD_RECORDS_A_DIR=x"})); err != nil {
		t.Error(err)
	}
}
