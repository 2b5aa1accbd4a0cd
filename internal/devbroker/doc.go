// Package devbroker runs a Kafka-protocol broker for development and tests, and has the small client
// that "weir dev" and package kafkatest use. The broker is franz-go's kfake, with one node on the
// loopback interface.
package devbroker
