package main

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// writeBare publishes asynchronously, with the library's default of 4,000 unacknowledged messages.
func (s *setup) writeBare(ctx context.Context) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	return s.withClient(func(js jetstream.JetStream) error {
		data, wait := make([]byte, s.size), jetstream.WithStallWait(time.Minute)
		for range s.messages {
			if _, err := js.PublishAsync(subject, data, wait); err != nil {
				return err
			}
		}
		select {
		case <-js.PublishAsyncComplete():
		case <-ctx.Done():
		}
		return context.Cause(ctx)
	}, jetstream.WithPublishAsyncErrHandler(func(_ jetstream.JetStream, _ *nats.Msg, err error) { fail(err) }))
}

// readBare counts the messages of an ordered consumer with the library's defaults.
func (s *setup) readBare(ctx context.Context) error {
	return s.withClient(func(js jetstream.JetStream) error {
		consumer, err := js.OrderedConsumer(ctx, streamName, jetstream.OrderedConsumerConfig{})
		if err != nil {
			return err
		}
		left, done := s.messages, make(chan struct{})
		consuming, err := consumer.Consume(func(jetstream.Msg) {
			left--
			if left == 0 {
				close(done)
			}
		})
		if err != nil {
			return err
		}
		defer consuming.Stop()
		select {
		case <-done:
		case <-ctx.Done():
		}
		return ctx.Err()
	})
}
