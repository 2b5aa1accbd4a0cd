package flink

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/control/rest"
)

// These are Flink's defaults: the size of a network buffer, and the number of buffers that a channel from
// another TaskManager reserves.
const (
	bufferBytes       = 32 << 10
	buffersPerChannel = 2
)

// needs is what a job needs in order to start.
type needs struct {
	slots int
	// network is the network memory of the fullest slot in bytes, if all its channels cross TaskManagers.
	network int64
}

// needs returns the needs of the job on a cluster with a default parallelism.
func (p *Plan) needs(defaultParallelism int) needs {
	n, fed := needs{slots: 1}, map[int]bool{}
	width := func(vertex int) int {
		parallelism, _ := p.parallelism(p.Layout.Vertices[vertex])
		return cmp.Or(parallelism, defaultParallelism)
	}
	// Each end of a link has one buffer besides those of its channels.
	connect := func(producers, consumers int) {
		n.network += int64(consumers+1+buffersPerChannel*producers+1) * bufferBytes
	}
	for _, l := range p.Layout.Links {
		connect(width(l.From), width(l.To))
		fed[l.To] = true
	}
	for vertex := range p.Layout.Vertices {
		n.slots = max(n.slots, width(vertex))
		if !fed[vertex] {
			connect(1, width(vertex)) // The master vertex feeds the sources.
		}
	}
	return n
}

// warnOfNeeds calls warn if the cluster has too little for the job. The job may start nevertheless, because a
// cluster can add TaskManagers, and because the placement of the subtasks decides about the network memory.
func (c Client) warnOfNeeds(ctx context.Context, p *Plan, o rest.Overview, warn func(string)) {
	n := p.needs(c.defaultParallelism(ctx))
	if n.slots > o.SlotsAvailable {
		warn(fmt.Sprintf("the job needs %s, but the cluster has %d, of which %d are free; unless the cluster adds TaskManagers, the job waits and then fails: "+
			"lower --parallelism, or add TaskManagers with %s of network memory for each slot",
			humanize.Count(n.slots, "slot"), o.SlotsTotal, o.SlotsAvailable, megabytes(n.network)))
	}
	var cluster struct {
		TaskManagers []struct {
			ID        string `json:"id"`
			FreeSlots int    `json:"freeSlots"`
			Memory    struct {
				Network int64 `json:"networkMemory"`
			} `json:"memoryConfiguration"`
		} `json:"taskmanagers"`
	}
	_ = c.get(ctx, "/taskmanagers", &cluster) // A proxy may hide the route. Flink itself then reports a lack of buffers.
	remedy := "lower --parallelism"
	if !p.Layout.Shared {
		remedy += " or try -D" + config.ShareVertices + "=" + config.ShareAlways
	}
	for _, m := range cluster.TaskManagers {
		slots := min(m.FreeSlots, n.slots)
		total := int64(slots) * n.network
		if m.Memory.Network > 0 && total > m.Memory.Network {
			warn(fmt.Sprintf("the job needs up to %s of network memory in %s of TaskManager %s, which has %s for all its jobs, so the job may fail with "+
				"\"Insufficient number of network buffers\": raise taskmanager.memory.network.min and .max, or %s",
				megabytes(total), humanize.Count(slots, "slot"), m.ID, megabytes(m.Memory.Network), remedy))
			return
		}
	}
}

// defaultParallelism returns the cluster's default parallelism, or 1 if the cluster does not show it.
func (c Client) defaultParallelism(ctx context.Context) int {
	var settings []struct{ Key, Value string }
	_ = c.get(ctx, "/jobmanager/config", &settings) // A proxy may hide the route.
	for _, s := range settings {
		if n, err := strconv.Atoi(s.Value); err == nil && s.Key == config.Parallelism {
			return max(n, 1)
		}
	}
	return 1
}

// megabytes rounds up, and uses the notation of Flink's settings.
func megabytes(bytes int64) string { return fmt.Sprintf("%d mb", (bytes+1<<20-1)>>20) }
