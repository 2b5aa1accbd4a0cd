package logical

import (
	"cmp"
	"maps"
)

// This file changes the tableProgress of an origin. Copies of an origin share the map, which never changes.

func (o *origin) update(table string, change func(*tableProgress)) {
	all := make(map[string]tableProgress, len(o.Progress)+1)
	maps.Copy(all, o.Progress)
	p := all[table]
	change(&p)
	all[table], o.Progress = p, all
}

// generationOf returns the generation that a row of a table gets now.
func (o *origin) generationOf(table string) uint32 {
	return cmp.Or(o.Progress[table].Generation, o.Generation)
}

// recordFinding requests a reload. One that is in progress continues if it can, so that frequent changes of
// partitions cannot prevent its end.
func (o *origin) recordFinding(table string, f finding) {
	o.update(table, func(p *tableProgress) {
		p.Due = true
		p.Awaited = p.Awaited || f.awaited
		p.findings++
		if f.restarts {
			p.Reading, p.After = false, nil
		}
	})
}

func (o *origin) awaitsReload() bool {
	for _, p := range o.Progress {
		if p.Awaited {
			return true
		}
	}
	return false
}

func (p tableProgress) isReloading() bool { return p.Due || p.Reading }
