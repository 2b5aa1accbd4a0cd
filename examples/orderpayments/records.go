package main

import (
	"encoding/json"
	"time"
)

// event is an order or a payment. Ids stay JSON text, so that they are printed as they came.
type event struct {
	ID json.RawMessage `json:"id"`
	// Order is set in a payment.
	Order json.RawMessage `json:"order"`
	At    time.Time       `json:"at"`
}

func (e event) Time() time.Time { return e.At }

func (e event) Missing([]byte) string {
	switch {
	case e.At.IsZero():
		return "at"
	case len(e.ID) == 0 || string(e.ID) == "null": // Such an id would be printed as null.
		return "id"
	}
	return ""
}

// keyOf returns the key of an id. A string can be written in several ways in JSON, and never equals
// a number.
func keyOf(id json.RawMessage) string {
	var text string
	if json.Unmarshal(id, &text) == nil {
		return `"` + text
	}
	return string(id)
}

// result is a line of the output. Payment is nil for an unpaid order.
type result struct {
	Order   json.RawMessage `json:"order"`
	Payment json.RawMessage `json:"payment"`
}
