package coord

import (
	"time"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// StageProgress describes the tasks of one stage that have stored their part of a snapshot.
type StageProgress struct {
	Acked int
	// Bytes is the number of bytes that the tasks wrote.
	Bytes int64
	// Last is the subtask that acknowledged last. Its phases follow each other from the trigger: the
	// wait for the barrier, the handling of the barrier, and the writing of the files.
	Last                int
	Wait, Freeze, Write time.Duration
}

// progress sums the acknowledgements of one snapshot for its Notice. The zero value is empty.
type progress struct {
	stages     map[string]StageProgress
	stateBytes map[string]int64
	// counted holds the files in fullBytes and stateBytes. Subtasks may share a file after rescaling.
	counted map[string]bool
	// These fields are as in Notice.
	bytes, fullBytes, asyncNanos, barrierNanos int64
}

// add adds an acknowledgement that has arrived at the given time after the trigger.
func (p *progress) add(a Ack, after time.Duration) {
	if p.stages == nil {
		*p = progress{stages: map[string]StageProgress{}, stateBytes: map[string]int64{}, counted: map[string]bool{}}
	}
	s := p.stages[a.Task.Stage]
	s.Acked++
	s.Bytes += a.Bytes
	s.Last = a.Task.Subtask
	s.Freeze, s.Write = time.Duration(a.BarrierNanos), time.Duration(a.AsyncNanos)
	s.Wait = max(after-s.Freeze-s.Write, 0)
	p.stages[a.Task.Stage] = s
	p.bytes += a.Bytes
	p.asyncNanos += a.AsyncNanos
	p.barrierNanos = max(p.barrierNanos, a.BarrierNanos)

	sizes := make(map[string]int64, len(a.Files))
	for _, f := range a.Files {
		if !p.counted[f.Name] {
			p.counted[f.Name], sizes[f.Name] = true, f.Size
			p.fullBytes += f.Size
		}
	}
	for _, op := range a.Operators {
		if n := a.OperatorBytes[op.ID]; n > 0 { // The rest of the file counts for its first operator.
			p.stateBytes[op.ID] += n
			sizes[op.Subtasks[0].File] -= n
		}
	}
	for _, op := range a.Operators {
		for i := range op.Subtasks {
			p.stateBytes[op.ID] += takeSize(&op.Subtasks[i], sizes)
		}
	}
}

// takeSize returns the bytes of a subtask's state, and removes its files from fileSizes.
func takeSize(s *snapshot.Subtask, fileSizes map[string]int64) (n int64) {
	files := append([]string{s.File}, s.Deltas...)
	if s.Native != nil {
		for _, f := range s.Native.Files {
			files = append(files, f.File)
		}
	}
	for _, l := range s.Lists {
		for _, f := range l.Files {
			files = append(files, f.File)
		}
	}
	for _, name := range files {
		n += fileSizes[name]
		delete(fileSizes, name)
	}
	for _, split := range s.Splits {
		n += int64(len(split))
	}
	for _, l := range s.Lists {
		for _, item := range l.Items {
			n += int64(len(item))
		}
	}
	return n
}
