package redact

import (
	"errors"
	"fmt"
	"testing"
)

func TestValuesKeepsNamesAndCauses(t *testing.T) {
	for message, want := range map[string]string{
		`operator "op": strconv.Atoi: parsing "a\"b": invalid syntax`:     `operator "op": strconv.Atoi: parsing [hidden]: invalid syntax`,
		`column "n": "ann"… (90 bytes) is bad; add the tag json:"n"`:      `column "n": [hidden]… (90 bytes) is bad; add the tag json:"n"`,
		`invalid input syntax for type inet: "a"b" (SQLSTATE 22P02)`:      `invalid input syntax for type inet: [hidden] (SQLSTATE 22P02)`,
		`ungültige Eingabesyntax für Typ inet: »ann«`:                     `ungültige Eingabesyntax für Typ inet: [hidden]`,
		`Duplicate entry 'o'neil' for the job's index`:                    `Duplicate entry [hidden] for the job's index`,
		`invalid character 'x' after '\n' in the sinks' and job's output`: `invalid character 'x' after '\n' in the sinks' and job's output`,
		`"ann": bare " in non-quoted-field; use a name such as "x"`:       `[hidden]: bare " in non-quoted-field; use a name such as "x"`,
		`(extraneous or missing " in quoted-field); skip "ann"`:           `(extraneous or missing " in quoted-field); skip [hidden]`,
		"cut: \"ann\nnext line":                                           "cut: [hidden]\nnext line",
		`json: cannot unmarshal number 300 into Go value of type int8`:    `json: cannot unmarshal number [hidden] into Go value of type int8`,
		`json: cannot unmarshal number into Go value of type string`:      `json: cannot unmarshal number into Go value of type string`,
		`proto: syntax error (line 1:2): invalid value ann`:               `proto: syntax error (line 1:2): invalid value [hidden]`,
		`proto: (line 1:6): invalid value for int32 field n: 1.5`:         `proto: (line 1:6): invalid value for int32 field n: [hidden]`,
		`unable to encode main.T{N:7} into text format for int4`:          `unable to encode [hidden] into text format for int4`,
		`value 0 of the block: value 300 overflows int8`:                  `value 0 of the block: value [hidden] overflows int8`,
		`set it, as in file.Encoding("windows-1252")`:                     `set it, as in file.Encoding("windows-1252")`,
	} {
		if got := Values(message); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestContentHidesValuesOnlyInErrorsAboutRecords(t *testing.T) {
	cause := errors.New("Get \"http://registry\": refused\nstack")
	if got := Content(cause); got != cause { //nolint:errorlint // It must be the same value.
		t.Errorf("an error without a record has become %v", got)
	}
	for err, want := range map[error]string{
		AboutRecord(cause): "Get [hidden]: refused" + contentHint + "\nstack",
		fmt.Errorf(`encode the record with key "ann": %w`, cause): `encode the record with key [hidden]: Get "http://registry": refused` + contentHint + "\nstack",
	} {
		if got := Content(Content(err)); got.Error() != want || !errors.Is(got, cause) {
			t.Errorf("got  %v\nwant %s", got, want)
		}
	}
}
