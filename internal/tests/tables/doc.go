// Package tables tests package table through restores and changes of the job, and against PostgreSQL.
//
// The files views_* test views and live reads of keyed state in whole jobs. The files debezium_* test the Kafka sources
// of tables with the events that Debezium's embedded engine reads from a real PostgreSQL server.
package tables
