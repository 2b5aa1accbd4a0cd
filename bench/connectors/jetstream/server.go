package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/bench/internal/process"
)

const (
	streamName = "BENCH"
	subject    = "bench.data"
)

// startServer starts a server on a free loopback port and sets s.url.
func (s *setup) startServer(ctx context.Context) (stop func(), err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	s.url = "nats://" + l.Addr().String()
	_ = l.Close()
	server := exec.Command(s.server, "--jetstream", "--store_dir", filepath.Join(s.dir, "server"), "--addr", "127.0.0.1", "--port", fmt.Sprint(l.Addr().(*net.TCPAddr).Port))
	if err := server.Start(); err != nil {
		return nil, err
	}
	s.serverID = server.Process.Pid
	stop = func() { _, _ = server.Process.Kill(), server.Wait() }
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		if err = s.newStream(ctx); err == nil {
			return stop, nil
		}
		if time.Now().After(deadline) {
			stop()
			return nil, fmt.Errorf("the server has not started: %w", err)
		}
	}
}

// serverCPUTime returns 0 on other systems than Linux.
func (s *setup) serverCPUTime() time.Duration {
	cpu, _ := process.CPUTimeOf(s.serverID)
	return cpu
}

func (s *setup) withClient(fn func(jetstream.JetStream) error, opts ...jetstream.JetStreamOpt) error {
	nc, err := nats.Connect(s.url)
	if err != nil {
		return err
	}
	defer nc.Close()
	js, err := jetstream.New(nc, opts...)
	if err != nil {
		return err
	}
	return fn(js)
}

// newStream replaces the stream with an empty one on disk.
func (s *setup) newStream(ctx context.Context) error {
	return s.withClient(func(js jetstream.JetStream) error {
		if err := js.DeleteStream(ctx, streamName); err != nil && !errors.Is(err, jetstream.ErrStreamNotFound) {
			return err
		}
		_, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: streamName, Subjects: []string{"bench.>"}, AllowAtomicPublish: true})
		return err
	})
}

// checkStream checks the number of messages that were written.
func (s *setup) checkStream(ctx context.Context) error {
	return s.withClient(func(js jetstream.JetStream) error {
		stream, err := js.Stream(ctx, streamName)
		if err != nil {
			return err
		}
		info, err := stream.Info(ctx, jetstream.WithSubjectFilter(subject))
		if err == nil && int64(info.State.Subjects[subject]) != s.messages {
			err = fmt.Errorf("the stream has %d messages, want %d", info.State.Subjects[subject], s.messages)
		}
		return err
	})
}
