package main

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/splitreader"
)

// split is a file that has been read up to Offset. The fields are exported, because codec.JSON stores no others.
type split struct {
	Name   string
	Offset int64
}

func (s split) SplitID() string { return s.Name }

// At returns the split after it has been read up to position.
func (s split) At(position, _ int64) split { return split{Name: s.Name, Offset: position} }

// fileRead is a source event. A reader sends it to the enumerator when it has emitted the last line of a file.
type fileRead struct{ name string }

// folderSource reads the lines of the files in dir that end in .txt. A file must not change once it has that name.
// The source only describes the input, and creates the parts that do the work.
type folderSource struct {
	dir string
	// watch is the time between two listings of dir. Unless it is positive, the source ends after one listing.
	watch time.Duration
}

func (s folderSource) Bounded() bool                           { return s.watch <= 0 }
func (folderSource) SplitCodec() codec.Codec[split]            { return codec.JSON[split]() }
func (folderSource) EnumeratorCodec() codec.Codec[enumeration] { return codec.JSON[enumeration]() }

func (s folderSource) NewEnumerator(
	ctx connector.EnumeratorContext[split], restored *enumeration,
) (connector.Enumerator[split, enumeration], error) {
	e := &enumerator{ctx: ctx, source: s, state: enumeration{Known: map[string]bool{}}, asking: map[int]bool{}}
	if restored != nil {
		e.state = *restored
	}
	return e, nil
}

// NewReader requests a first file, and another after each finished file. Package splitreader runs the fileReader on a
// goroutine that may block, and keeps the positions for the checkpoints.
func (s folderSource) NewReader(ctx connector.ReaderContext) (connector.Reader[string, split], error) {
	ctx.RequestSplit()
	finished := splitreader.OnFinished(func(name string) {
		ctx.SendEvent(fileRead{name})
		ctx.RequestSplit()
	})
	return splitreader.New[string, split](ctx, &fileReader{dir: s.dir}, finished), nil
}

// AppendEvent and DecodeEvent implement connector.EventCodec, so that the events can pass between processes on Flink.
func (folderSource) AppendEvent(dst []byte, event any) ([]byte, error) {
	read, ok := event.(fileRead)
	if !ok {
		return dst, fmt.Errorf("unknown event of type %T", event)
	}
	return append(dst, read.name...), nil
}

func (folderSource) DecodeEvent(src []byte) (any, error) { return fileRead{string(src)}, nil }
