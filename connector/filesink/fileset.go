package filesink

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

const (
	// encoderBudget limits the bytes that all encoders of a subtask buffer together.
	encoderBudget = 64 << 20
	// discardTimeout bounds the deletion of uncommitted files when a writer closes.
	discardTimeout = 5 * time.Second
)

// fileSet holds the files of one subtask. It is the part of a writer that needs no type parameter.
type fileSet struct {
	ctx    connector.SinkContext
	config *config
	// deadLetterStore is nil if the sink has no dead letters.
	store, deadLetterStore store
	token                  uint64
	opened                 int64

	// files holds all open files in the order of their creation, including deadLetters.
	files       []*openFile
	byFolder    map[string]*openFile
	deadLetters *openFile
	// ended holds the files that are complete, but not yet durable.
	ended []*openFile
	// closed holds the files that were closed since the last PreCommit.
	closed []Committable
	// byUse holds the files of byFolder, the least recently used first.
	byUse list.List
	// buffered is the sum of openFile.buffered.
	buffered int64
	// runFolder is the folder of the run of records that Write is collecting.
	runFolder   []byte
	warnedLimit bool
	// untimedBarriers counts the barriers that had files but no watermark.
	untimedBarriers int
}

func newFileSet(ctx connector.SinkContext, c *config) (*fileSet, error) {
	if c.err != nil {
		return nil, c.err
	}
	s := &fileSet{ctx: ctx, config: c, store: c.to.open(), token: rand.Uint64(), byFolder: map[string]*openFile{}}
	if c.deadLetters != nil {
		s.deadLetterStore = c.deadLetters.open()
	}
	return s, nil
}

// use returns the open file of a folder, or nil.
func (s *fileSet) use(folder []byte) *openFile {
	f := s.byFolder[string(folder)]
	if f != nil {
		s.byUse.MoveToBack(f.use)
	}
	return f
}

// openRecordFile opens the file of a folder. The caller must set its encoder.
func (s *fileSet) openRecordFile(folder string) (*openFile, error) {
	if len(s.byFolder) >= s.config.maxOpenFiles {
		if err := s.closeLeastRecentlyUsed(); err != nil {
			return nil, err
		}
	}
	f, err := s.open(s.store, fileState{Folder: folder, Extension: s.config.extension}, s.config.compression)
	if err != nil {
		return nil, err
	}
	if hasEmptyPartition(folder) && !s.config.warnedFolder.Swap(true) {
		s.ctx.Logger().Warn("Spark cannot read the destination, because a folder has an empty column or value; build the folder with filesink.HiveFolder",
			"folder", health.Value(s.ctx.Context(), folder), "destination", s.config.to.name)
	}
	s.byFolder[folder], f.use = f, s.byUse.PushBack(f)
	return f, nil
}

func (s *fileSet) closeLeastRecentlyUsed() error {
	s.ctx.Count("filesClosedEarly", 1)
	if !s.warnedLimit {
		s.warnedLimit = true
		s.ctx.Logger().Warn("the file sink closes files early because it writes to too many folders at once, which can create many small files; "+
			"key the stream by the folder, or raise filesink.MaxOpenFiles", "limit", s.config.maxOpenFiles)
	}
	return s.closeFile(s.byUse.Front().Value.(*openFile))
}

func (s *fileSet) open(in store, state fileState, how Compression) (*openFile, error) {
	state.Version = formatVersion
	state.Lineage = s.ctx.Lineage()
	state.Operator = s.ctx.Operator()
	if !state.DeadLetters && s.config.to.escapes(state.Folder) {
		state.Version = verbatimVersion
	}
	state.ID = fileID(s.ctx.Attempt(), s.ctx.Subtask(), s.opened, s.token)
	s.opened++
	compressor, err := how.newCompressor()
	if err != nil {
		return nil, err
	}
	f := &openFile{state: state, store: in, compressor: compressor, opened: time.Now(), number: s.opened}
	killpoint.Reach("transaction.begin")
	if f.data.stagedData, err = in.create(s.ctx.Context(), &f.state); err != nil {
		return nil, err
	}
	killpoint.Reach("transaction.begun")
	s.files = append(s.files, f)
	return f, nil
}

// afterEncode accounts for the records that a file has received, and closes it if it is full.
func (s *fileSet) afterEncode(f *openFile) error {
	s.countBuffer(f)
	if f.records == 0 || f.written+f.buffered < s.config.rollSize {
		return nil
	}
	return s.closeFile(f)
}

// closeFile ends a file between two barriers. A local file releases its descriptor at once, and
// remote files wait until several can be uploaded together.
func (s *fileSet) closeFile(f *openFile) error {
	if err := s.end(f); err != nil || s.config.to.scheme != nil && len(s.ended) < concurrentFiles {
		return err
	}
	return s.sync(nil)
}

// end completes a file, so that the next checkpoint commits it. A file that has received only bad
// records is deleted.
func (s *fileSet) end(f *openFile) error {
	if f.records > 0 {
		if err := f.seal(f.encoder.Close); err != nil {
			return err
		}
	}
	byNumber := func(a, b *openFile) int { return cmp.Compare(a.number, b.number) }
	i, _ := slices.BinarySearchFunc(s.files, f, byNumber)
	s.files = slices.Delete(s.files, i, i+1)
	s.buffered -= f.buffered
	if f == s.deadLetters {
		s.deadLetters = nil
	} else {
		delete(s.byFolder, f.state.Folder)
		s.byUse.Remove(f.use)
	}
	if f.records == 0 {
		return errors.Join(f.data.close(), f.store.removeStaged(s.ctx.Context(), &f.state, nil))
	}
	f.encoder, f.compressor = nil, nil // Their buffers are large.
	s.ended = append(s.ended, f)
	return nil
}

// sync makes the ended files and the given sealed files durable, and closes the ended files.
func (s *fileSet) sync(sealed []*openFile) error {
	err := concurrent.Each(s.ctx.Context(), concurrentFiles, slices.Concat(s.ended, sealed), func(ctx context.Context, f *openFile) error { return f.sync(ctx) })
	if err != nil {
		return err
	}
	for _, f := range s.ended {
		err = errors.Join(err, f.data.close())
		s.closed = append(s.closed, Committable{file: f.state})
	}
	s.ended = nil
	return err
}

// countBuffer must follow each call that changes the encoder of an open file.
func (s *fileSet) countBuffer(f *openFile) {
	buffered := f.encoder.Buffered()
	s.buffered += buffered - f.buffered
	f.buffered = buffered
}

// limitMemory flushes the fullest encoders until all encoders are within their budget.
func (s *fileSet) limitMemory() error {
	for range s.files { // The encoder of a user may keep bytes through a flush, so the rounds are bounded.
		if s.buffered <= encoderBudget {
			break
		}
		fullest := slices.MaxFunc(s.files, func(a, b *openFile) int { return cmp.Compare(a.buffered, b.buffered) })
		if err := fullest.drain(fullest.encoder.Flush); err != nil {
			return err
		}
		s.countBuffer(fullest)
	}
	return nil
}

// Finish implements connector.Finisher.
func (s *fileSet) Finish(context.Context) error { return s.flush(0) }

// Flush implements connector.Writer.
func (s *fileSet) Flush(context.Context) error { return s.flush(s.config.rollAge) }

// flush closes the files that have reached an age or whose folder may be complete, and syncs the other files.
func (s *fileSet) flush(age time.Duration) error {
	if len(s.files)+len(s.ended) == 0 {
		return nil
	}
	killpoint.Reach("precommit.flush")
	for _, f := range slices.Clone(s.files) {
		var err error
		if f == s.deadLetters || f.records == 0 || time.Since(f.opened) >= age || s.mayBeComplete(f) {
			err = s.end(f)
		} else {
			err = f.seal(f.encoder.Flush)
			s.countBuffer(f)
		}
		if err != nil {
			return err
		}
	}
	if err := s.sync(s.files); err != nil {
		return err
	}
	killpoint.Reach("precommit.flushed")
	return nil
}

// PreCommit implements connector.Writer. An open file that has not grown needs no committable,
// because its previous committable records the same length.
func (s *fileSet) PreCommit(checkpoint int64) ([]Committable, error) {
	if err := s.sync(nil); err != nil {
		return nil, err
	}
	committables := s.closed
	s.closed = nil
	for _, f := range s.files {
		if f.state.Length > f.state.Previous {
			state := f.state
			state.Open = true
			committables = append(committables, Committable{file: state})
			f.state.Previous = f.state.Length
		}
	}
	// No other job has to find the output of a backfill.
	if jobcontext.From(s.ctx.Context()).Input == jobcontext.UnboundedInput {
		for i := range committables {
			committables[i].file.Checkpoint = checkpoint
		}
	}
	if len(committables) > 0 {
		killpoint.Reach("precommit.done")
	}
	if s.config.marks {
		committables = s.appendProgress(committables, checkpoint)
	}
	return committables, nil
}

// Committed implements connector.Writer.
func (s *fileSet) Committed(int64) error { return nil }

// Close implements connector.Writer. It deletes the files that no committable refers to, which
// frees their space even if the job does not start again.
func (s *fileSet) Close() error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx.Context()), discardTimeout)
	defer cancel()
	var errs []error
	for _, f := range slices.Concat(s.ended, s.files) {
		errs = append(errs, f.data.close())
		s.closed = append(s.closed, Committable{file: f.state})
	}
	err := concurrent.Each(ctx, concurrentFiles, s.closed, func(ctx context.Context, c Committable) error {
		switch {
		case c.file.Previous > 0:
			return nil
		case c.file.DeadLetters:
			return s.deadLetterStore.removeStaged(ctx, &c.file, nil)
		}
		return s.store.removeStaged(ctx, &c.file, nil)
	})
	if err != nil {
		s.ctx.Logger().Warn("cannot delete uncommitted files; the next attempt deletes them", "error", err)
	}
	s.files, s.ended, s.closed = nil, nil, nil
	if s.deadLetterStore != nil {
		errs = append(errs, s.deadLetterStore.Close())
	}
	return errors.Join(append(errs, s.store.Close())...)
}
