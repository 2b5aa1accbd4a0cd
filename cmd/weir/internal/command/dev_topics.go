package command

import (
	"context"
	"fmt"
	"strconv"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/devbroker"
)

const devTopicsUsage = `Usage: weir dev topics [flags]

List the topics of the broker. OFFSETS counts the records, including aborted
records and transaction markers. UNCOMMITTED counts the offsets that an open
transaction hides from consumers.
`

type topicInfo struct {
	Name        string `json:"name"`
	Partitions  int    `json:"partitions"`
	Offsets     int64  `json:"offsets"`
	Uncommitted int64  `json:"uncommitted"`
}

func (p *Program) devTopics(common *flags) action {
	f := newDevFlags(common, devClientPort)
	return func(ctx context.Context, operands []string) error {
		if len(operands) > 0 {
			return misuse("unexpected argument %q", operands[0])
		}
		infos := []topicInfo{}
		err := f.withClient(ctx, func(client *devbroker.Client) error {
			topics, err := client.Topics(ctx)
			for _, t := range topics {
				info := topicInfo{Name: t.Name, Partitions: len(t.Partitions)}
				for _, o := range t.Partitions {
					info.Offsets += o.End - o.Start
					info.Uncommitted += o.End - o.Stable
				}
				infos = append(infos, info)
			}
			return err
		})
		switch {
		case err != nil:
			return err
		case f.output == "json":
			return p.writeJSON(infos)
		case len(infos) == 0:
			fmt.Fprintln(p.Stdout, "No topics.")
			return nil
		}
		t := table{head: []string{"TOPIC", "PARTITIONS", "OFFSETS", "UNCOMMITTED"}}
		for _, info := range infos {
			t.add(nil, info.Name, strconv.Itoa(info.Partitions), humanize.Thousands(info.Offsets), humanize.Thousands(info.Uncommitted))
		}
		t.write(p.Stdout)
		return nil
	}
}
