// Package connectjson reads what Kafka Connect's JSON converter writes, as it does for Debezium.
//
// The converter writes a decimal as Base64, a time as a number and a JSON column as a string. Only the
// schema that wraps each record says so. A [Reader] rewrites those values, so that the user's JSON codec
// decodes them correctly. It compares each schema with the Go type once.
//
// A value stays as it is if its field accepts that raw form, so a program can decode it itself. The
// exceptions are the fields for which the raw form is a wrong value, such as time.Duration. They do not
// apply to keys, whose values must stay equal to the stored keys.
package connectjson
