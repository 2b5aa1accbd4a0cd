package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/weirstream/weir/connector"
)

// enumeration is the part of the enumerator that checkpoints store. The readers store the assigned splits.
type enumeration struct {
	// Known has all discovered files, so that a restore assigns none of them twice.
	Known   map[string]bool
	Waiting []split
}

// enumerator discovers files, and gives one to each reader that asks. Its methods run on one goroutine.
type enumerator struct {
	ctx    connector.EnumeratorContext[split]
	source folderSource
	state  enumeration
	// asking has the readers that wait for a file.
	asking map[int]bool
	listed bool
}

// Start lists the folder on another goroutine, because an enumerator must not block.
func (e *enumerator) Start() error {
	list := func(context.Context) (any, error) { return os.ReadDir(e.source.dir) }
	e.ctx.CallAsync(list, e.addFiles, 0, e.source.watch)
	return nil
}

func (e *enumerator) addFiles(entries any, err error) error {
	if err != nil {
		// A source for a remote system would return a plain error, so that the job restarts.
		return connector.Fatal(fmt.Errorf("list the folder of --input: %w", err))
	}
	for _, entry := range entries.([]os.DirEntry) {
		name := entry.Name()
		if !entry.IsDir() && filepath.Ext(name) == ".txt" && !e.state.Known[name] {
			e.state.Known[name] = true
			e.state.Waiting = append(e.state.Waiting, split{Name: name})
		}
	}
	e.listed = true
	return e.answerAll()
}

func (e *enumerator) HandleSplitRequest(subtask int, _ string) error {
	e.asking[subtask] = true
	return e.answerAll()
}

// answerAll addresses only registered readers, because a reader may have failed since it asked.
func (e *enumerator) answerAll() error {
	for _, subtask := range e.ctx.Readers() {
		if !e.listed || !e.asking[subtask] {
			continue
		}
		if err := e.answer(subtask); err != nil {
			return err
		}
	}
	return nil
}

func (e *enumerator) answer(subtask int) error {
	switch {
	case len(e.state.Waiting) > 0:
		next := e.state.Waiting[0]
		e.state.Waiting = e.state.Waiting[1:]
		delete(e.asking, subtask)
		return e.ctx.Assign(subtask, next)
	case e.source.Bounded():
		delete(e.asking, subtask)
		return e.ctx.NoMoreSplits(subtask)
	default:
		// The reader keeps waiting. The empty assignment keeps it from holding back event time meanwhile.
		return e.ctx.Assign(subtask)
	}
}

// HandleSourceEvent only reports progress. It must not delete the file, because a restore may read it again.
func (e *enumerator) HandleSourceEvent(subtask int, event any) error {
	if read, ok := event.(fileRead); ok {
		e.ctx.Count("filesRead", 1)
		e.ctx.Logger().Info("a file is read", "file", read.name, "reader", subtask, "waiting", len(e.state.Waiting))
	}
	return nil
}

// AddSplitsBack receives the files that a failed reader was assigned after the last checkpoint.
func (e *enumerator) AddSplitsBack(splits []split, _ int) error {
	e.state.Waiting = append(e.state.Waiting, splits...)
	return nil
}

func (e *enumerator) AddReader(int) error                 { return e.answerAll() }
func (e *enumerator) Snapshot(int64) (enumeration, error) { return e.state, nil }
func (e *enumerator) CheckpointComplete(int64) error      { return nil }
func (e *enumerator) Close() error                        { return nil }
