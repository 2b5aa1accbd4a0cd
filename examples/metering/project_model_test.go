//go:build long

package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

const day = 24 * time.Hour

// message is an event or a plan, with the timestamp of the broker.
type message struct {
	arrival time.Time
	usage   *usage
	plan    *plan
}

// isErased reports whether generate erases a customer. What the job writes before that depends on timing.
func isErased(customer string) bool { return strings.HasPrefix(customer, "erased") }

// generate returns 100 days of messages in the order of their arrival. The days include changes to and from summer time.
func generate(seed uint64, events int) (all []message, customers []string) {
	r := rand.New(rand.NewPCG(seed, 1))
	begin, length := time.Date(2026, time.February, 1, 0, 0, 0, 0, time.UTC), 100*day
	upTo := func(d time.Duration) time.Duration {
		return time.Duration(r.Int64N(int64(d))).Truncate(time.Millisecond)
	}
	zones := []string{"UTC", "Europe/Paris", "America/New_York", "Asia/Kolkata", "Australia/Lord_Howe"}
	for i := range 40 {
		name, until := fmt.Sprint("customer", i), length
		if i%10 == 0 {
			name, until = fmt.Sprint("erased", i), length/2
			all = append(all, message{arrival: begin.Add(until), usage: &usage{ID: name + "/request", Customer: name, Erase: true}})
		}
		customers = append(customers, name)
		p := plan{Customer: name, Zone: zones[i%len(zones)], BillingDay: 1 + r.IntN(28), Prepaid: micros(r.IntN(3)) * 100_000_000}
		for at := upTo(day); at < until; at += time.Hour + upTo(20*day) {
			p.Price = micros(1 + r.IntN(5000))
			if r.IntN(20) == 0 { // The new periods overlap the old ones.
				p.BillingDay = 1 + r.IntN(28)
			}
			all = append(all, message{arrival: begin.Add(at), plan: new(p)})
		}
	}
	for i := range events {
		arrival, name := begin.Add(upTo(length)), customers[r.IntN(len(customers))]
		u := &usage{ID: fmt.Sprint(name, "/", i), Customer: name, User: fmt.Sprint("user", r.IntN(30)), Units: r.Int64N(50)}
		switch k := r.IntN(100); {
		case k < 5:
			u.Time = arrival.Add(-upTo(35 * day))
		case k < 7:
			u.Time = arrival.Add(upTo(2 * day))
		case k < 8:
			u.Time = []time.Time{time.Unix(0, 0).UTC(), arrival.AddDate(70, 0, 0)}[i%2]
		default:
			u.Time = arrival.Add(-upTo(2 * time.Minute))
		}
		all = append(all, message{arrival: arrival, usage: u})
		if again := arrival.Add(time.Millisecond + upTo(31*day)); r.IntN(10) == 0 && again.Before(begin.Add(length)) {
			all = append(all, message{arrival: again, usage: u})
		}
	}
	slices.SortStableFunc(all, func(a, b message) int { return a.arrival.Compare(b.arrival) })
	return all, customers
}

// model is the naive result of all messages, without the erased customers.
type model struct {
	// The keys of the maps are "CUSTOMER START END".
	hours, periods map[string][]charge
	balances       map[string]balance
	unbilled       []string
}

func newModel(all []message) *model {
	m := &model{hours: map[string][]charge{}, periods: map[string][]charge{}, balances: map[string]balance{}}
	plans := slices.DeleteFunc(slices.Clone(all), func(v message) bool { return v.plan == nil })
	seen := map[string]bool{}
	for _, v := range all {
		u := v.usage
		if u == nil || isErased(u.Customer) {
			continue
		}
		if u.Time.Before(v.arrival.Add(-30 * day)) {
			m.unbilled = append(m.unbilled, u.ID+" too old")
			continue
		}
		if seen[u.ID] {
			continue
		}
		seen[u.ID] = true
		at := slices.MinFunc([]time.Time{u.Time, v.arrival}, time.Time.Compare)
		var valid *plan
		for _, p := range plans {
			if p.plan.Customer == u.Customer && !p.arrival.After(at) {
				valid = p.plan
			}
		}
		if valid == nil {
			m.unbilled = append(m.unbilled, u.ID+" no plan")
			continue
		}
		m.add(charge{*u, *valid}, at)
	}
	return m
}

func (m *model) add(c charge, at time.Time) {
	name := c.Usage.Customer
	hour := at.Truncate(time.Hour)
	key := fmt.Sprint(name, " ", hour.Unix(), hour.Add(time.Hour).Unix())
	m.hours[key] = append(m.hours[key], c)

	zone, _ := loadZone(c.Plan.Zone)
	start := time.Date(2025, time.December, c.Plan.BillingDay, 0, 0, 0, 0, zone)
	for !start.AddDate(0, 1, 0).After(at) {
		start = start.AddDate(0, 1, 0)
	}
	key = fmt.Sprint(name, " ", start.Unix(), start.AddDate(0, 1, 0).Unix())
	m.periods[key] = append(m.periods[key], c)

	m.balances[name] = balance{Customer: name, Prepaid: c.Plan.Prepaid, Spent: m.balances[name].Spent + totalCost([]charge{c})}
}

func totalCost(all []charge) (sum micros) {
	for _, c := range all {
		sum += c.Usage.Units * c.Plan.Price
	}
	return sum
}

func meterRows(windows map[string][]charge) (rows []string) {
	for key, all := range windows {
		var units, largest int64
		users := map[string]bool{}
		for _, c := range all {
			units += c.Usage.Units
			largest = max(largest, c.Usage.Units)
			users[c.Usage.User] = true
		}
		rows = append(rows, fmt.Sprint(key, " ", units, len(users), largest))
	}
	return rows
}

// queries returns the sorted rows that each query must give.
func (m *model) queries() map[string][]string {
	var totals, alerts []string
	for key, all := range m.periods {
		totals = append(totals, fmt.Sprint(key, " ", totalCost(all)))
	}
	for name, b := range m.balances {
		if b.Prepaid > 0 && 10*b.Spent >= 8*b.Prepaid {
			alerts = append(alerts, name)
		}
	}
	const (
		span   = "customer, extract(epoch FROM starts)::bigint, extract(epoch FROM ends)::bigint"
		kept   = " WHERE customer LIKE 'customer%'"
		meters = "SELECT concat_ws(' ', " + span + ", units, users, largest) FROM "
		period = " GROUP BY customer, starts, ends"
	)
	queries := map[string][]string{
		meters + "hourly_meters" + kept: meterRows(m.hours),
		meters + "period_meters" + kept: meterRows(m.periods),
		"SELECT concat_ws(' ', " + span + ", sum(amount)) FROM invoice_lines" + kept + period:         totals,
		"SELECT customer FROM invoice_lines WHERE kind = 'invoice'" + period + " HAVING count(*) > 1": nil,
		"SELECT customer FROM alerts" + kept:                                                          alerts,
		"SELECT id || ' ' || reason FROM unbilled WHERE id LIKE 'customer%'":                          m.unbilled,
	}
	for _, rows := range queries {
		slices.SortFunc(rows, cmp.Compare)
	}
	return queries
}
