package main

import (
	"encoding/json"
	"time"
)

// click is a line of the input.
type click struct {
	User string    `json:"user"`
	At   time.Time `json:"at"`
}

func (c click) Time() time.Time { return c.At }

func (c click) Missing(line []byte) string {
	switch {
	case c.At.IsZero():
		return "at"
	case c.User == "" && !hasUser(line):
		return "user"
	}
	return ""
}

// hasUser distinguishes an empty name from a missing one.
func hasUser(line []byte) bool {
	var c struct{ User *string }
	return json.Unmarshal(line, &c) == nil && c.User != nil
}

// session is a line of the output.
type session struct {
	User   string    `json:"user"`
	Start  time.Time `json:"start"`
	End    time.Time `json:"end"`
	Clicks int64     `json:"clicks"`
}
