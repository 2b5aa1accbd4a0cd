package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"unicode/utf8"
)

const (
	maxBody = 64 << 10
	// maxID limits an id and an account, in bytes, because the job keeps both in its state.
	maxID = 128
	// maxCents keeps the totals far from an overflow.
	maxCents = 1_000_000_000_000
)

func (s service) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /events", s.post)
	mux.HandleFunc("GET /totals/{account...}", s.total)
	return mux
}

func (s service) post(w http.ResponseWriter, r *http.Request) {
	e, err := readEvent(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil {
		http.Error(w, fmt.Sprintf(`%v; post a body such as {"id":"e1","account":"ann","cents":250}`, err), http.StatusBadRequest)
		return
	}
	if err := s.events.Send(r.Context(), e); err != nil {
		unavailable(w, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (s service) total(w http.ResponseWriter, r *http.Request) {
	cents, _, err := s.totals.Get(r.Context(), r.PathValue("account"))
	if err != nil {
		unavailable(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, "{\"cents\":%d}\n", cents)
}

func unavailable(w http.ResponseWriter, err error) {
	w.Header().Set("Retry-After", "1")
	http.Error(w, err.Error(), http.StatusServiceUnavailable)
}

// readEvent reads a body. Its id may be a string or a number.
func readEvent(body io.Reader) (event, error) {
	data, err := io.ReadAll(body)
	if err != nil {
		return event{}, err
	}
	var posted struct {
		ID      json.RawMessage
		Account string
		Cents   *int64
	}
	if err := json.Unmarshal(data, &posted); err != nil {
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field == "Cents" {
			err = errors.New("cents must be a whole number, without quotes or a decimal point")
		}
		return event{}, err
	}
	var id string
	if number := new(json.Number); json.Unmarshal(posted.ID, &id) != nil && json.Unmarshal(posted.ID, number) == nil {
		id = number.String()
	}
	switch {
	case strings.ContainsRune(id+posted.Account, utf8.RuneError): // The decoder gives different invalid texts this one form.
		return event{}, errors.New("the id or the account is not valid Unicode")
	case id == "" || posted.Account == "" || posted.Cents == nil:
		return event{}, errors.New("the event needs an id, an account and cents")
	case len(id) > maxID || len(posted.Account) > maxID:
		return event{}, fmt.Errorf("the id and the account may each have at most %d bytes", maxID)
	case *posted.Cents > maxCents || *posted.Cents < -maxCents:
		return event{}, fmt.Errorf("cents must be between -%d and %[1]d", maxCents)
	}
	return event{id, posted.Account, *posted.Cents}, nil
}
