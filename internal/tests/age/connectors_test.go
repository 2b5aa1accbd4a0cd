//go:build long && cgo && !race

package age

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
)

func connectorFeatures() []feature {
	return append([]feature{
		{"file source", unkeyed, fileSource},
		{"file sink", unkeyed, remoteFileSink},
		{"write-ahead log", unkeyed, writeAheadLog},
		{"function sink", unkeyed, functionSink},
		{"kafka source", unkeyed, kafkaSource},
		{"kafka sink", unkeyed, kafkaSink},
		{"kafka sink with a log", unkeyed, kafkaSinkWithLog},
	}, variations([]feature{
		{"local file sink", unkeyed, localFileSink},
	})...)
}

// setSink makes the job write the generated records to a sink. newSink is called for each run.
func setSink[C any](r *rig, newSink func() connector.Sink[record, C]) {
	r.build = func(j *stream.Job) { stream.To(r.generated(j), "out", newSink()) }
}

// fileSource watches a folder that gets a file for each 32 records, and loses it after a lifetime.
func fileSource(r *rig) {
	const perFile = 32
	name := func(first int64) string { return fmt.Sprintf("%s/%08d/%08d", inputFolder, first / *perStep, first) }
	r.send = func(first, end int64) {
		for ; first < end; first += perFile {
			expect.NoError(r.t, r.storage.Blobs.Put(r.t.Context(), name(first), func(w io.Writer) error {
				_, err := io.WriteString(w, strings.Repeat("{}\n", perFile))
				return err
			}))
			expect.NoError(r.t, r.storage.Blobs.Delete(r.t.Context(), name(first-lifeSteps**perStep)))
		}
	}
	r.build = func(j *stream.Job) {
		in := file.In(file.Remote(r.scheme, storageURL))
		source := file.Source(inputFolder, file.JSONLines[record](), in, file.Watch(stepTime/4), file.Remember(life))
		discard(stream.From(j, "in", source))
	}
}

// setFileSink writes to a folder for each second, so files stay open across checkpoints and folders await markers.
func setFileSink(r *rig, to filesink.Destination) {
	setSink(r, func() connector.Sink[record, filesink.Committable] {
		return filesink.New(to, filesink.JSONLines[record](),
			filesink.FolderByTime("2006-01-02/15-04-05"), filesink.SuccessMarkers(), filesink.RollAge(life))
	})
}

// published reports whether a path in the destination of a file sink is output, and not one of the sink's own files.
func published(name string) bool { return !strings.Contains(filepath.ToSlash(name), "/_weir/") }

func remoteFileSink(r *rig) {
	setFileSink(r, filesink.Remote(r.scheme, storageURL+outputFolder))
	r.afterCheckpoint = func() {
		expect.NoError(r.t, r.storage.Blobs.List(r.t.Context(), outputFolder, func(name string, _ int64) error {
			if !published(name) {
				return nil
			}
			return r.storage.Blobs.Delete(r.t.Context(), name)
		}))
	}
}

func localFileSink(r *rig) {
	dir := filepath.Join(r.local, outputFolder)
	setFileSink(r, filesink.Local(dir))
	r.afterCheckpoint = func() {
		r.walk(dir, func(name string, _ int64) {
			if published(name) {
				expect.NoError(r.t, os.Remove(name))
			}
		})
	}
}

func writeAheadLog(r *rig) {
	setSink(r, func() connector.Sink[record, writeahead.Committable] {
		publish := func(ctx context.Context, b *writeahead.Batch[record]) error {
			return b.Records(ctx, func(record, int64) error { return nil })
		}
		return writeahead.Idempotent(codec.JSON[record](), publish)
	})
}

func functionSink(r *rig) {
	r.build = func(j *stream.Job) {
		write := func(context.Context, []record) error { return nil }
		stream.To(r.generated(j), "out", funcsink.WriteAhead(codec.JSON[record](), write))
	}
}
