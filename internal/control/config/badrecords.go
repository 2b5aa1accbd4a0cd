package config

import (
	"math"
	"strings"
)

// The keys for bad records. ForID turns a key that contains ID into the key of one operator.
const (
	BadRecordsDir        = "bad-records.ID.dir"
	BadRecordsMaxPerHour = "bad-records.ID.max-per-hour"
	BadRecordsTable      = "bad-records.ID.table"
	BadRecordsTopic      = "bad-records.ID.topic"
	BadRecordsLogContent = "bad-records.log-content"
)

var badRecordOptions = []*Option{
	{Key: BadRecordsDir, Kind: text(), DefaultText: "none",
		Help: "Directory or URL in which the source, operator or sink ID sets bad records aside as JSON lines, instead of failing. Several ids and jobs may share it."},
	{Key: BadRecordsMaxPerHour, Kind: limit(), DefaultText: "1000 with a directory or stream.FailuresTo, otherwise no limit",
		Help: "The job fails if ID has more bad records within an hour in one process. It overrides stream.MaxBadRecordsPerHour."},
	{Key: BadRecordsTable, Kind: text(), DefaultText: "none",
		Help: "Dead-letter table of the PostgreSQL sink ID, also for the rows of a completed checkpoint. It overrides postgres.DeadLetterTable."},
	{Key: BadRecordsTopic, Kind: text(), DefaultText: "none",
		Help: "Dead-letter topic of the Kafka sink ID, also for the records of a completed checkpoint. It overrides kafka.DeadLetterTopic."},
	{Key: BadRecordsLogContent, Kind: boolean(), Default: "false",
		Help: "Show keys, quoted values and the beginning of a bad record in errors and warnings, and so in the log."},
}

// limit is the kind of a positive count. "infinite" and -1 mean no limit.
func limit() Kind {
	k := integer(1, math.MaxInt32)
	return Kind{Name: k.Name, Allowed: k.Allowed + ", or -1 for no limit", parse: func(text string) (any, error) {
		if text == "-1" || strings.EqualFold(text, "infinite") {
			return -1, nil
		}
		return k.parse(text)
	}}
}
