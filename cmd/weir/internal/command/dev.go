package command

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/devbroker"
)

const devUsage = `Usage: weir dev [flags]
       weir dev produce TOPIC [flags]
       weir dev consume TOPIC [flags]
       weir dev topics [flags]

Run a Kafka-protocol broker for development, until Ctrl-C. It listens only on
127.0.0.1 and has no authentication. It keeps topics, records, transactions and
group offsets in a directory, and deletes no records because of their age.

A topic is created with one partition when a job or producer first uses it.

The directory has the format of franz-go's kfake. It is for development only, and
a later version of Weir may not be able to read it.

For the flags of produce, consume and topics, run: weir dev COMMAND --help
`

const (
	// devPort is the port at which the Kafka connector looks for a broker by default.
	devPort = 9092
	devDir  = ".weir-dev"
)

func (p *Program) devServe(common *flags) action {
	f := newDevFlags(common, "Listen on this port; 0 chooses a free port. Default 9092.")
	config := devbroker.Config{Dir: devDir, Topics: map[string]int{}, Log: func(line string) { fmt.Fprintln(p.Stderr, line) }}
	f.text(&config.Dir, "dir", "DIR", "Keep the data in this directory. Default "+devDir+".")
	f.Func("topic", "", func(value string) error {
		name, partitions, err := parseTopicFlag(value)
		config.Topics[name] = partitions
		return err
	})
	f.describe("topic", "NAME[:PARTITIONS]", "Create this topic, by default with 1 partition. May be given several times.")
	return func(ctx context.Context, operands []string) error {
		switch {
		case len(operands) > 0:
			return misuse("unknown command dev %s; commands are %s", operands[0], p.listSubcommands("dev"))
		case config.Dir == "":
			return misuse("--dir is empty: name a directory")
		}
		var err error
		if config.Dir, err = filepath.Abs(config.Dir); err != nil {
			return err
		}
		config.Port = f.port
		broker, err := devbroker.Start(config)
		if errors.Is(err, devbroker.ErrListen) {
			return fmt.Errorf("%w; stop the program that uses port %d, or choose another port with --port", err, f.port)
		}
		if err != nil {
			return err
		}
		if err = p.announceBroker(broker.Addr(), config.Dir, f.output); err == nil {
			<-ctx.Done()
		}
		return errors.Join(err, broker.Close())
	}
}

// parseTopicFlag parses NAME or NAME:PARTITIONS.
func parseTopicFlag(value string) (name string, partitions int, err error) {
	name, count, hasCount := strings.Cut(value, ":")
	if !hasCount {
		count = "1"
	}
	if partitions, err = strconv.Atoi(count); err != nil || partitions < 1 || partitions > devbroker.MaxPartitions {
		return name, 0, fmt.Errorf("the number of partitions must be from 1 to %d", devbroker.MaxPartitions)
	}
	return name, partitions, devbroker.CheckTopic(name)
}

func (p *Program) announceBroker(addr, dir, output string) error {
	if output == "json" {
		return p.writeJSON(map[string]string{"address": addr, "dir": dir})
	}
	var portFlag, jobFlag string
	if _, port, _ := net.SplitHostPort(addr); port != strconv.Itoa(devPort) {
		portFlag, jobFlag = " --port "+port, " -D kafka.bootstrap.servers="+addr
	}
	_, err := fmt.Fprintf(p.Stdout, `The Kafka broker is listening on %[1]s. Press Ctrl-C to stop it.
Its data is in %[2]s.

In another terminal:
  write lines to a topic   echo hello | weir dev produce TOPIC%[3]s
  read a topic             weir dev consume TOPIC --follow%[3]s
  list the topics          weir dev topics%[3]s
  run your job             go run . run --checkpoint-dir /tmp/weir --checkpoint-interval 1s%[4]s

`, addr, dir, portFlag, jobFlag)
	return err
}

// devFlags are the flags of a dev command. All of them have --port.
type devFlags struct {
	*flags
	port int
}

const devClientPort = "The port of the broker on 127.0.0.1. Default 9092."

func newDevFlags(common *flags, portHelp string) *devFlags {
	f := &devFlags{common, devPort}
	f.Func("port", "", func(value string) error {
		port, err := strconv.ParseUint(value, 10, 16)
		if err != nil {
			return fmt.Errorf("a port is a number from 0 to %d", math.MaxUint16)
		}
		f.port = int(port)
		return nil
	})
	f.describe("port", "N", portHelp)
	return f
}

// withClient calls use with a client of the broker, and adds the remedy if the broker does not
// answer.
func (f *devFlags) withClient(ctx context.Context, use func(*devbroker.Client) error) error {
	client, err := devbroker.Dial(ctx, devbroker.Addr(f.port))
	if err == nil {
		defer client.Close()
		err = use(client)
	}
	if errors.Is(err, devbroker.ErrUnreachable) {
		return fmt.Errorf("%w; start the broker with \"weir dev\", or give its port with --port", err)
	}
	return err
}

// topicOperand returns the only operand of a command, which must be a topic's name.
func topicOperand(command string, operands []string) (string, error) {
	if len(operands) != 1 {
		return "", misuse("dev %s needs exactly one TOPIC", command)
	}
	if err := devbroker.CheckTopic(operands[0]); err != nil {
		return "", usageError{err}
	}
	return operands[0], nil
}
