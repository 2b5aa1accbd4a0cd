package server

import (
	"encoding/binary"
	"math"
	"unicode/utf16"
)

// Constants of the Java Object Serialization Specification, section 6.4.2.
const (
	javaStreamHeader = "\xac\xed\x00\x05"
	javaNull         = 0x70
	javaClass        = 0x72
	javaObject       = 0x73
	javaString       = 0x74
	javaEndOfBlock   = 0x78
	javaLongString   = 0x7c
	javaSerializable = 0x02
)

// serializedThrowable returns a serialized instance of Flink's class SerializedThrowable, which
// Java prints as "class: message". The stream omits the fields for the cause and the stack frames,
// and Java gives them their default values.
func serializedThrowable(class, message string) []byte {
	b := append([]byte(javaStreamHeader), javaObject)
	// The classes are listed from the subclass up, and the values from the superclass down.
	b = appendJavaClass(b, "org.apache.flink.util.SerializedThrowable", 7284183123441947635, "fullStringifiedStackTrace", "originalErrorClassName")
	b = appendJavaClass(b, "java.lang.Exception", -3387516993124229948)
	b = appendJavaClass(b, "java.lang.Throwable", -3042686055658047285, "detailMessage")
	b = append(b, javaNull)
	b = appendJavaString(b, message)
	b = appendJavaString(b, class+": "+message+"\n")
	return appendJavaString(b, class)
}

// appendJavaClass appends a class descriptor up to its superclass. version is the class's
// serialVersionUID. The fields have the type String, and must be sorted by name.
func appendJavaClass(b []byte, name string, version int64, fields ...string) []byte {
	b = appendJavaName(append(b, javaClass), name)
	b = binary.BigEndian.AppendUint64(b, uint64(version))
	b = binary.BigEndian.AppendUint16(append(b, javaSerializable), uint16(len(fields)))
	for _, field := range fields {
		b = appendJavaName(append(b, 'L'), field)
		b = appendJavaString(b, "Ljava/lang/String;")
	}
	return append(b, javaEndOfBlock)
}

// appendJavaName appends the name of a class or a field, which must be ASCII.
func appendJavaName(b []byte, name string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(name))), name...)
}

// appendJavaString appends a String object of any length.
func appendJavaString(b []byte, s string) []byte {
	text := modifiedUTF8(s)
	if len(text) <= math.MaxUint16 {
		b = binary.BigEndian.AppendUint16(append(b, javaString), uint16(len(text)))
	} else {
		b = binary.BigEndian.AppendUint64(append(b, javaLongString), uint64(len(text)))
	}
	return append(b, text...)
}

// modifiedUTF8 encodes s as Java does: each UTF-16 code unit separately, and NUL in two bytes.
// Invalid bytes become U+FFFD.
func modifiedUTF8(s string) []byte {
	b := make([]byte, 0, len(s))
	for _, unit := range utf16.Encode([]rune(s)) {
		switch {
		case unit != 0 && unit < 0x80:
			b = append(b, byte(unit))
		case unit < 0x800:
			b = append(b, 0xc0|byte(unit>>6), 0x80|byte(unit&0x3f))
		default:
			b = append(b, 0xe0|byte(unit>>12), 0x80|byte(unit>>6&0x3f), 0x80|byte(unit&0x3f))
		}
	}
	return b
}
