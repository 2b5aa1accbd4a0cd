// Package trippb has generated Protobuf messages for tests. Opaque has the opaque API and a lazy field.
package trippb

//go:generate protoc --go_out=. --go_opt=paths=source_relative,apilevelMopaque.proto=API_OPAQUE trip.proto opaque.proto
