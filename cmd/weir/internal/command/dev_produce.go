package command

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/devbroker"
)

const devProduceUsage = `Usage: weir dev produce TOPIC [flags]

Write each line of standard input as one record, and print the number of records.
A line ends with LF, CRLF or the end of the input, and may have up to 1,000,000
bytes. Empty lines are skipped and counted. Records without a key are distributed
round-robin over the partitions.

The timestamp of a record is the current time. With --timestamp-separator, each
line starts with its timestamp instead, in RFC 3339 or in milliseconds since 1970.
The key follows it. With both separators set to "|", a line can be:

  2026-01-01T12:00:00Z|ann|{"units": 3}
`

// A batch of records is sent when it reaches one of these sizes, or when no more lines are ready.
// batchRecords is also the number of lines that are read ahead.
const (
	batchRecords = 256
	batchBytes   = 1 << 20
)

// produced is the result of weir dev produce.
type produced struct {
	Topic      string `json:"topic"`
	Records    int    `json:"records"`
	EmptyLines int    `json:"empty_lines"`
}

func (p *Program) devProduce(common *flags) action {
	f := newDevFlags(common, devClientPort)
	var format lineFormat
	f.text(&format.keySeparator, "key-separator", "TEXT", "Split each line at the first TEXT into a key and a value.")
	f.text(&format.timeSeparator, "timestamp-separator", "TEXT", "Take the start of each line, up to TEXT, as its timestamp.")
	return func(ctx context.Context, operands []string) error {
		topic, err := topicOperand("produce", operands)
		if err != nil {
			return err
		}
		result := produced{Topic: topic}
		err = f.withClient(ctx, func(client *devbroker.Client) error {
			if p.Interactive {
				fmt.Fprintln(p.Stderr, "Type one record per line. Ctrl-D ends the input.")
			}
			if err := produceLines(ctx, client, p.Stdin, format, &result); err != nil {
				return fmt.Errorf("producing to %s, after %s: %w", result.Topic, humanize.Count(result.Records, "acknowledged record"), err)
			}
			return nil
		})
		switch {
		case err != nil:
			return err
		case f.output == "json":
			return p.writeJSON(result)
		}
		var skipped string
		if result.EmptyLines > 0 {
			skipped = " and skipped " + humanize.Count(result.EmptyLines, "empty line")
		}
		_, err = fmt.Fprintf(p.Stdout, "Produced %s to %s%s.\n", humanize.Count(result.Records, "record"), result.Topic, skipped)
		return err
	}
}

// produceLines writes the lines of in to result.Topic and counts them in result. If a line is
// invalid, it writes all earlier lines and no later line.
func produceLines(ctx context.Context, client *devbroker.Client, in io.Reader, format lineFormat, result *produced) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	records := make(chan devbroker.Record, batchRecords)
	// The goroutine sets empty and readErr before it closes records. A read of standard input cannot
	// be interrupted, so after an error or a signal the goroutine ends with the process.
	var empty int
	var readErr error
	go func() {
		defer close(records)
		empty, readErr = scanRecords(in, format, func(r devbroker.Record) bool {
			select {
			case records <- r:
				return true
			case <-ctx.Done():
				return false
			}
		})
	}()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case first, ok := <-records:
			if !ok {
				result.EmptyLines = empty
				return errors.Join(readErr, context.Cause(ctx))
			}
			batch := []devbroker.Record{first}
			for size := len(first.Key) + len(first.Value); len(records) > 0 && len(batch) < batchRecords && size < batchBytes; {
				r := <-records
				batch, size = append(batch, r), size+len(r.Key)+len(r.Value)
			}
			n, err := client.Produce(ctx, result.Topic, batch)
			result.Records += n
			if err != nil {
				return err
			}
		}
	}
}

// scanRecords passes a record for each line of in to yield, until yield returns false. It returns
// the number of empty lines, which have no record.
func scanRecords(in io.Reader, format lineFormat, yield func(devbroker.Record) bool) (empty int, err error) {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, devbroker.MaxRecordBytes+len("\r\n"))
	number := 1
	for ; lines.Scan() && len(lines.Bytes()) <= devbroker.MaxRecordBytes; number++ {
		if len(lines.Bytes()) == 0 {
			empty++
			continue
		}
		r, err := format.parse(bytes.Clone(lines.Bytes()), number)
		if err != nil {
			return empty, err
		}
		if !yield(r) {
			return empty, nil
		}
	}
	if len(lines.Bytes()) > devbroker.MaxRecordBytes || errors.Is(lines.Err(), bufio.ErrTooLong) {
		return empty, fmt.Errorf("line %d is longer than the limit of %s bytes; put each record on a line of its own", number, humanize.Thousands(devbroker.MaxRecordBytes))
	}
	if err := lines.Err(); err != nil {
		return empty, fmt.Errorf("reading standard input: %w", err)
	}
	return empty, nil
}
