package main

import "time"

// usage is a message of the topic usage. A producer that repeats an event repeats all of its fields.
type usage struct {
	ID       string    `json:"id"`
	Customer string    `json:"customer"`
	User     string    `json:"user"`
	Units    int64     `json:"units"`
	Time     time.Time `json:"time"`
	// Erase makes the message a request to erase the customer.
	Erase bool `json:"erase"`
	// TooOld is set by the job, which can no longer tell such an event from a copy.
	TooOld bool
}

func (u usage) id() string       { return u.ID }
func (u usage) customer() string { return u.Customer }
func (u usage) time() time.Time  { return u.Time }
func (u usage) erases() bool     { return u.Erase }
func (u usage) isTooOld() bool   { return u.TooOld }
func (u usage) isRecent() bool   { return !u.TooOld }

// micros is an amount of money in millionths of the currency unit.
type micros = int64

// plan is a message of the topic plans. It applies from when it is written until the customer's next plan.
type plan struct {
	Customer string `json:"customer"`
	// A billing period begins at midnight in Zone, on the day BillingDay of a month.
	Zone       string `json:"zone"`
	BillingDay int    `json:"billingDay"`
	// Price is that of one unit. Prepaid is the sum of all payments in advance, or 0.
	Price   micros `json:"price"`
	Prepaid micros `json:"prepaid"`
}

func (p plan) customer() string { return p.Customer }

// charge is an event with the plan that was valid at its time. Plan is zero if there was none.
type charge struct {
	Usage usage
	Plan  plan
}

func (c charge) customer() string { return c.Usage.Customer }
func (c charge) user() string     { return c.Usage.User }
func (c charge) units() int64     { return c.Usage.Units }
func (c charge) cost() micros     { return c.Usage.Units * c.Plan.Price }
func (c charge) prepaid() micros  { return c.Plan.Prepaid }
func (c charge) erases() bool     { return c.Usage.Erase }
func (c charge) lacksPlan() bool  { return c.Plan == plan{} && !c.erases() }

// meter is a row of the tables hourly_meters and period_meters.
type meter struct {
	Customer              string
	Starts, Ends          time.Time
	Units, Users, Largest int64
}

// line is a row of the table invoice_lines. Kind is "invoice" or "correction".
type line struct {
	Customer     string
	Starts, Ends time.Time
	Kind         string
	Amount       micros
}

// balance is the answer of a live read, and a row of the table alerts.
type balance struct {
	Customer string `json:"customer"`
	Prepaid  micros `json:"prepaid"`
	Spent    micros `json:"spent"`
	// Last is the cost of the last event.
	Last micros `json:"last" db:"-"`
}

// unbilled is a row of the table of that name. It has nothing that must be erased with a customer.
type unbilled struct{ ID, Reason string }
