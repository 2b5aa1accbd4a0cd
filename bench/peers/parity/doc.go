// Package parity checks that Weir's operators give the same output as those of Apache Flink. It has
// only tests, which need Java 17 and Maven and are skipped unless WEIR_FLINK_PARITY is set:
//
//	WEIR_FLINK_PARITY=1 go test -count=1 ./peers/parity
//
// A case is a seeded sequence of records and watermarks. All cases run in one JVM, through the
// operators that Flink's DataStream API builds (../flink/src/main/java/parity). Two runs agree if
// each record or watermark causes the same results, with the same event times, on each output. The
// order of the results of one record or watermark is not compared. Sessions get each watermark a
// millisecond later in Weir, which is a deliberate difference.
package parity
