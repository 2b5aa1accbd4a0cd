// Package jetstream reads and writes the streams of NATS JetStream, both exactly once.
package jetstream

import _ "github.com/nats-io/nats.go/jetstream" // The client of the package.
