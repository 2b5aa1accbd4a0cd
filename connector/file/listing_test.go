package file

import (
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
)

type noReaders struct {
	connector.EnumeratorContext[Split]
}

func (noReaders) Readers() []int { return nil }

func TestListingIsNotDoneWhileOneOfItsFilesIsBeingWritten(t *testing.T) {
	e := &enumerator{
		ctx: noReaders{}, config: &sourceConfig{every: time.Second, quiet: time.Hour}, started: true,
		retry: connector.NewRetry(t.Context(), "listing"),
	}
	done := false
	list := func(files ...Info) {
		scan, err := e.examine(t.Context(), files)
		if err := e.discovered(listing{files, func() { done = true }, scan}, err); err != nil {
			t.Fatal(err)
		}
	}
	list(Info{Path: "a", ModTime: time.Now()})
	if done {
		t.Fatal("the listing is done although a file is left out")
	}
	list(Info{Path: "b", ModTime: time.Now()}) // The first file is gone.
	if !done {
		t.Error("the listing waits for a file that a later listing has found")
	}
}
