package jsonfields

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

type base struct{ ShopID int }

type custom struct{ UserID string }

func (*custom) UnmarshalJSON([]byte) error { return nil }

type order struct {
	*base
	UserID string
	Total  int    `json:"total_cents"`
	Secret string `json:"-"`
	Parts  []*order
	ByName map[string]order
	Custom custom
	Any    any
}

// documents maps a document to a part of its only mistake, or to "".
var documents = map[string]string{
	`{}`:   "",
	`null`: "",
	`{"userid":"a\"}","extra":[{"user_id":1}],"se_cret":1}`: "",
	`{"user_id":"a","UserID":"b"}`:                          "",
	`{"Custom":{"user_id":1},"Any":{"user_id":1}}`:          "",
	`{"Parts":[{"other":1}],"ByName":{"user_id":{}}}`:       "",
	` { "n" : 1 , "user\u005fid" : "a" } `:                  `field UserID of jsonfields.order stays zero; give it the tag json:"user_id"`,
	`{"totalCents":1}`:                                      `field Total of`,
	`{"shop-id":1}`:                                         `json:"shop-id"`,
	`{"parts":[null,{"User ID":""},{"User ID":""}]}`:        `json:"User ID"`,
	`{"ByName":{"a":{"user_id":""}}}`:                       `json:"user_id"`,
	`{"payload":{"a":1,"user_id":""},"schema":{"b":1}}`:     `inside the member "payload"`,
	`{"a":1,"b":{}}`:                                        `such as "a", "b"`,
}

func TestCheck(t *testing.T) {
	c := NewChecker(reflect.TypeFor[*order]())
	for document, want := range documents {
		got := fmt.Sprint(c.Check([]byte(document)))
		if strings.Count(got, "stays zero") != min(1, len(want)) || !strings.Contains(got, want) {
			t.Errorf("%s: got %v, want %q", document, got, want)
		}
	}
}

func FuzzCheck(f *testing.F) {
	for document := range documents {
		f.Add([]byte(document))
		f.Add([]byte(document[:len(document)/2]))
	}
	c := NewChecker(reflect.TypeFor[order]())
	f.Fuzz(func(t *testing.T, document []byte) {
		got := c.Check(document)
		var indented bytes.Buffer
		if json.Indent(&indented, document, "", " ") == nil && !reflect.DeepEqual(got, c.Check(indented.Bytes())) {
			t.Errorf("indentation changes the result %v", got)
		}
	})
}
