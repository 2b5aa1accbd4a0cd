package main

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// warm becomes 1 when the local copy of a standby has all files of a checkpoint.
var warm atomic.Int64

func awaitWarmth(metrics prometheus.Gatherer) {
	for range time.Tick(100 * time.Millisecond) {
		families, err := metrics.Gather()
		must(err)
		for _, f := range families {
			if f.GetName() == "weir_standby_lag_bytes" && f.GetMetric()[0].GetGauge().GetValue() == 0 {
				warm.Store(1)
				return
			}
		}
	}
}
