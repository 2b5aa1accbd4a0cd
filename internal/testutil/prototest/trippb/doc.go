// Package trippb has generated Protobuf messages for tests. Opaque has the opaque API and a lazy field. The other
// messages also have the methods of vtprotobuf.
package trippb

//go:generate protoc --go_out=. --go_opt=paths=source_relative,apilevelMopaque.proto=API_OPAQUE trip.proto opaque.proto
//go:generate protoc --go-vtproto_out=. --go-vtproto_opt=paths=source_relative,features=marshal+unmarshal+unmarshal_unsafe+size trip.proto
