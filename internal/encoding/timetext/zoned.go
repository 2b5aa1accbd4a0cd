package timetext

import (
	"bytes"
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"
)

// localName stands for time.Local, whose own name depends on the variable TZ.
const localName = "Local"

// AppendZoned is Append followed by the zone of t, unless the offset describes it completely:
//
//	2026-03-01T00:00:00+01:00[Europe/Berlin]  a zone with rules, or Local
//	2026-03-01T00:00:00+01:00[CET=3600]       a fixed zone, with its offset in seconds
func AppendZoned(dst []byte, t time.Time) []byte {
	dst = Append(dst, t)
	zone := t.Location()
	switch zone {
	case time.UTC:
		return dst
	case time.Local:
		return append(dst, "["+localName+"]"...)
	}
	short, offset := t.Zone()
	start, end := t.ZoneBounds()
	fixed := short == zone.String() && start.IsZero() && end.IsZero()
	if fixed && short == "" && dst[len(dst)-1] != 'Z' {
		return dst
	}
	dst = append(append(dst, '['), zone.String()...)
	if fixed {
		dst = strconv.AppendInt(append(dst, '='), int64(offset), 10)
	}
	return append(dst, ']')
}

// ParseZoned is the inverse of AppendZoned. If this process lacks the named zone, or the zone now has another
// offset at that instant, the result has a fixed zone with the stored name and offset.
func ParseZoned(text []byte) (time.Time, error) {
	stamp, suffix, named := bytes.Cut(text, []byte("["))
	t, err := Parse(stamp)
	if err != nil {
		return t, err
	}
	_, offset := t.Zone()
	if !named {
		if t.Location() == time.Local { // Parse prefers that zone if it has the offset.
			t = t.In(time.FixedZone("", offset))
		}
		return t, nil
	}
	name, closed := bytes.CutSuffix(suffix, []byte("]"))
	if !closed {
		return time.Time{}, errors.New("the name of a time zone is truncated")
	}
	if at := bytes.LastIndexByte(name, '='); at >= 0 {
		if seconds, err := strconv.Atoi(string(name[at+1:])); err == nil {
			return t.In(time.FixedZone(string(name[:at]), seconds)), nil
		}
	}
	if zone := storedZone(name); zone != nil {
		// Append writes an offset with seconds as UTC.
		if _, now := t.In(zone).Zone(); now == offset || now%60 != 0 {
			return t.In(zone), nil
		}
	}
	return t.In(time.FixedZone(string(name), offset)), nil
}

// zones caches time.LoadLocation, which reads a file in each call. A nil value stands for an unknown name.
var zones struct {
	byName sync.Map
	mu     sync.Mutex
	count  int
}

// maxZones bounds the cache, because names may come from the input. The database has about 600 zones.
const maxZones = 4096

func storedZone(name []byte) *time.Location {
	if string(name) == localName {
		return time.Local
	}
	return LoadZone(string(name))
}

// LoadZone is time.LoadLocation with a cache. It returns nil for an unknown name.
func LoadZone(name string) *time.Location {
	if zone, ok := zones.byName.Load(name); ok {
		return zone.(*time.Location)
	}
	const maxName = 64
	if name == "" || len(name) > maxName || strings.Contains(name, ".") || strings.Contains(name, "//") {
		return nil
	}
	zone, _ := time.LoadLocation(name)
	zones.mu.Lock()
	defer zones.mu.Unlock()
	zones.count++
	if zones.count > maxZones {
		zones.byName.Clear()
		zones.count = 1
	}
	cached, _ := zones.byName.LoadOrStore(name, zone)
	return cached.(*time.Location)
}
