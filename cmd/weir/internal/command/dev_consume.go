package command

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/devbroker"
)

const devConsumeUsage = `Usage: weir dev consume TOPIC [flags]

Print the committed records of a topic from its start, one per line, partition by
partition, and end at the current end. An exactly-once sink commits its records
only after a checkpoint.

Bytes are written unchanged to a pipe or file, and are escaped on a terminal. With
--output json, each line is an object with partition, offset, timestamp, key and
value. A key or value that is not UTF-8 is in key_base64 or value_base64 instead.
`

func (p *Program) devConsume(common *flags) action {
	f := newDevFlags(common, devClientPort)
	var follow bool
	w := recordWriter{out: bufio.NewWriter(p.rawStdout), escape: p.Terminal}
	f.boolean(&follow, "follow", "Keep printing new records until Ctrl-C.")
	f.text(&w.separator, "key-separator", "TEXT", "Print each record's key and TEXT before its value.")
	return func(ctx context.Context, operands []string) error {
		name, err := topicOperand("consume", operands)
		if err != nil {
			return err
		}
		w.json = f.output == "json"
		if w.json && w.separator != "" {
			return misuse("--key-separator does not apply to --output json, which always has the key")
		}
		err = f.withClient(ctx, func(client *devbroker.Client) error {
			topic, err := client.Topic(ctx, name)
			switch missing := errors.Is(err, devbroker.ErrNoTopic); {
			case missing && follow:
				fmt.Fprintf(p.Stderr, "Waiting for topic %s, which does not exist yet.\n", name)
			case missing:
				return fmt.Errorf("%w; list the topics with \"weir dev topics\", or wait for it with --follow", err)
			case err != nil:
				return err
			}
			if follow {
				return client.Follow(ctx, name, w.write)
			}
			if err := client.Read(ctx, topic, w.write); err != nil {
				return err
			}
			for i, offsets := range topic.Partitions {
				if offsets.Stable < offsets.End {
					fmt.Fprintf(p.Stderr, "An open transaction hides the records of partition %d from offset %d. A job commits its transaction after its next checkpoint.\n", i, offsets.Stable)
				}
			}
			return nil
		})
		if follow && errors.Is(err, context.Cause(ctx)) {
			return nil // Ctrl-C is the normal end of --follow.
		}
		return err
	}
}

// recordWriter prints one line per record.
type recordWriter struct {
	out          *bufio.Writer
	json, escape bool
	// separator follows the key. With "", the key is not printed.
	separator string
}

func (w *recordWriter) write(records []devbroker.Record) error {
	objects := json.NewEncoder(printable.Writer(w.out))
	objects.SetEscapeHTML(false)
	for _, r := range records {
		if w.json {
			if err := objects.Encode(recordObject(r)); err != nil {
				return err
			}
			continue
		}
		// Flush returns the errors of these writes.
		if w.separator != "" {
			w.writeBytes(r.Key)
			_, _ = io.WriteString(w.out, w.separator)
		}
		w.writeBytes(r.Value)
		_ = w.out.WriteByte('\n')
	}
	return w.out.Flush()
}

func (w *recordWriter) writeBytes(data []byte) {
	if w.escape {
		data = []byte(printable.Line(string(data)))
	}
	_, _ = w.out.Write(data)
}

func recordObject(r devbroker.Record) map[string]any {
	object := map[string]any{"partition": r.Partition, "offset": r.Offset, "timestamp": r.Time.UTC().Format("2006-01-02T15:04:05.000Z")}
	for name, data := range map[string][]byte{"key": r.Key, "value": r.Value} {
		switch {
		case data == nil:
			object[name] = nil
		case utf8.Valid(data):
			object[name] = string(data)
		default:
			object[name+"_base64"] = base64.StdEncoding.EncodeToString(data)
		}
	}
	return object
}
