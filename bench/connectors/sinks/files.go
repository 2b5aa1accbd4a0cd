package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/filesink"
)

// bufferedFile encodes the records with codec.JSON, which is faster than encoding/json, and writes
// them to one file. It does not wait until the file is durable.
func bufferedFile(_ context.Context, s settings, dir string) (time.Duration, error) {
	order, encoder := orders(s), codec.JSON[Order]()
	begin := time.Now()
	file, err := os.Create(filepath.Join(dir, "orders.jsonl"))
	if err != nil {
		return 0, err
	}
	out := bufio.NewWriterSize(file, 256<<10)
	var line []byte
	for i := int64(0); i < s.records && err == nil; i++ {
		if line, err = encoder.Append(line[:0], order(i)); err == nil {
			line = append(line, '\n')
			_, err = out.Write(line)
		}
	}
	if err := errors.Join(err, out.Flush(), file.Close()); err != nil {
		return 0, err
	}
	return time.Since(begin), checkLines(dir, s)
}

func fileSink(ctx context.Context, s settings, dir string) (time.Duration, error) {
	out := filepath.Join(dir, "out")
	took, err := runJob(ctx, s, dir, filesink.New(filesink.Local(out), filesink.JSONLines[Order]()))
	if err != nil {
		return 0, err
	}
	return took, checkLines(out, s)
}

// lineCounter counts the lines that are written to it.
type lineCounter int64

func (c *lineCounter) Write(p []byte) (int, error) {
	*c += lineCounter(bytes.Count(p, []byte("\n")))
	return len(p), nil
}

func checkLines(dir string, s settings) error {
	paths, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	if err != nil {
		return err
	}
	var lines lineCounter
	for _, path := range paths {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		_, err = io.Copy(&lines, file)
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	return checkCount(int64(lines), s)
}
