// Package restoredtime tests which watermarks of Kafka's partitions survive a restart.
package restoredtime
