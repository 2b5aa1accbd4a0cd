package main

import (
	"fmt"
	"sync"
	"time"
)

// billingPeriod returns the month of the customer that contains a time.
func billingPeriod(c charge, at time.Time) (start, end time.Time) {
	zone, _ := loadZone(c.Plan.Zone) // checkPlan has reported an error.
	year, month, day := at.In(zone).Date()
	if day < c.Plan.BillingDay {
		month--
	}
	return time.Date(year, month, c.Plan.BillingDay, 0, 0, 0, 0, zone), time.Date(year, month+1, c.Plan.BillingDay, 0, 0, 0, 0, zone)
}

// checkPlan makes a wrong plan a bad record, before any event depends on it.
func checkPlan(p plan) (plan, error) {
	if p.BillingDay < 1 || p.BillingDay > 28 {
		return p, fmt.Errorf("the billing day %d is not between 1 and 28", p.BillingDay)
	}
	_, err := loadZone(p.Zone)
	return p, err
}

// zones has each loaded zone by its name, because time.LoadLocation reads a file.
var zones sync.Map

func loadZone(name string) (*time.Location, error) {
	if zone, ok := zones.Load(name); ok {
		return zone.(*time.Location), nil
	}
	zone, err := time.LoadLocation(name)
	if err == nil {
		zones.Store(name, zone)
	}
	return zone, err
}
