package main

import (
	"fmt"
	"time"
)

// attempt is a line of the input.
type attempt struct {
	Card     string    `json:"card"`
	At       time.Time `json:"at"`
	Cents    int64     `json:"cents"`
	Approved bool      `json:"approved"`
}

func (a attempt) Time() time.Time { return a.At }

func (a attempt) Missing([]byte) string {
	if a.At.IsZero() {
		return "at"
	}
	return ""
}

// alert reports an approval that followed three declines, of which the first was at Since.
type alert struct {
	Since    time.Time
	Approval attempt
}

func (a alert) String() string {
	return fmt.Sprintf("card %s: %d cents approved at %s, after three declines since %s",
		a.Approval.Card, a.Approval.Cents, a.Approval.At.UTC().Format(time.TimeOnly), a.Since.UTC().Format(time.TimeOnly))
}
