package main

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"
	"unicode/utf16"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

var fileFeatures = []feature{
	{name: "files-in-time-order", baseline: "no strategy", build: filesInTimeOrder, files: writeUTF8},
	{
		name: "watched-folder", baseline: "a bounded source", build: watchedFolder, files: writeUTF8,
		options: []runner.Option{runner.WithOption("execution.until-caught-up", "true")},
	},
	{name: "utf-16", baseline: "UTF-8", build: func(t trial, _ bool) { readFiles(t) }, files: writeFiles},
	{name: "escape-formulas", baseline: "KeepFormulas", build: escapeFormulas},
}

func readFiles(t trial, options ...file.Option) {
	discard(stream.From(t.job, "events", file.Source(t.dir, file.JSONLines[event](), options...)))
}

func filesInTimeOrder(t trial, on bool) {
	discard(stream.From(t.job, "events", file.Source(t.dir, file.JSONLines[event]()), when(on, eventTime)...))
}

func watchedFolder(t trial, on bool) { readFiles(t, when(on, file.Watch(time.Second))...) }

func escapeFormulas(t trial, on bool) {
	format := filesink.CSV[event](either(on, filesink.EscapeFormulas(), filesink.KeepFormulas()))
	stream.To(t.events(), "out", filesink.New(filesink.Local(t.dir), format))
}

func writeUTF8(dir string, in input, _ bool) error { return writeFiles(dir, in, false) }

// writeFiles writes the input as JSON lines.
func writeFiles(dir string, in input, inUTF16 bool) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	for first := int64(0); first < in.records; first += recordsPerFile {
		var text []byte
		for i := first; i < min(first+recordsPerFile, in.records); i++ {
			line, err := json.Marshal(in.event(i))
			if err != nil {
				return err
			}
			text = append(append(text, line...), '\n')
		}
		if inUTF16 {
			text = toUTF16(text)
		}
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%d.jsonl", first)), text, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// toUTF16 converts text, and adds a byte order mark.
func toUTF16(text []byte) (converted []byte) {
	for _, unit := range utf16.Encode([]rune("\ufeff" + string(text))) {
		converted = binary.LittleEndian.AppendUint16(converted, unit)
	}
	return converted
}
