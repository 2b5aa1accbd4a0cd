// Package client opens the franz-go clients of the Kafka connector and explains their failures.
//
// A [Config] holds the addresses, the TLS and SASL settings and the timeouts that sources, sinks and
// tools share. [Config.Await] and [Retrier] repeat requests and report their failures to the job.
// The clients of a Config start from a broker that has answered, and from the configured servers if none has.
// Each new connection is asked for the id of its cluster, and is refused if its address has passed to another cluster.
// [MarkFatal] decides which errors no restart can cure, and adds the remedy for a refused handshake.
package client
