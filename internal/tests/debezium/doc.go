// Package debezium tests the Kafka sources of tables with the events that Debezium's embedded engine
// reads from a real PostgreSQL server.
package debezium
