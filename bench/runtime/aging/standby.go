package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
)

// standbyProcess is the standby, as the leader sees it.
type standbyProcess struct {
	cmd *exec.Cmd
	// marks takes one byte at the beginning of each measurement, and one at its end.
	marks io.WriteCloser
}

func (m *machine) startStandby(args []string, out io.Writer) (*standbyProcess, error) {
	cmd := exec.Command(os.Args[0], slices.Concat(args, []string{"-child", m.root, "-broker", m.brokerAddress})...)
	cmd.Stdout, cmd.Stderr = out, os.Stderr
	marks, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	return &standbyProcess{cmd: cmd, marks: marks}, cmd.Start()
}

func (p *standbyProcess) stop() error { return errors.Join(p.marks.Close(), p.cmd.Wait()) }

// standBy runs the job as a standby, and prints its usage between each pair of marks, until the leader closes them.
func (m *machine) standBy(ctx context.Context, out io.Writer) error {
	stop, err := m.start(ctx, m.pace)
	if err != nil {
		return err
	}
	defer stop()
	marks := bufio.NewScanner(os.Stdin)
	marks.Split(bufio.ScanBytes)
	for marks.Scan() {
		from := m.used()
		if marks.Scan() {
			u := m.used().since(from, m.over)
			fmt.Fprintln(out, "  standby:", u, u.bill(m.pace))
		}
	}
	return marks.Err()
}
