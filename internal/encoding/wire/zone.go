package wire

import (
	"encoding/binary"
	"reflect"
	"time"
)

// A zone is written as one of these numbers. A column defines each zone where it first uses it, so
// the receiver needs no time zone database.
const (
	zoneNil = iota
	zoneUTC
	// zoneLocal arrives as the receiver's time.Local, so that a time from time.Unix still equals
	// one that the receiver makes.
	zoneLocal
	// zoneNew precedes the length and the bytes of a definition.
	zoneNew
	// zoneFirst is the first zone that the column has defined; the others follow.
	zoneFirst
)

// The kinds of definition. After the kind comes the name, and then the offset or the rules.
const (
	fixedZone = iota
	ruledZone
)

// maxCachedZones bounds the caches of both ends. Parsing a time can create a zone for each record.
const maxCachedZones = 1024

type zoneWriter struct {
	byAddress    map[*time.Location]*zoneDefinition
	byDefinition map[string]*zoneDefinition
	// column counts the columns, and defined the definitions in the current one.
	column, defined uint64
}

type zoneDefinition struct {
	data string
	// index is the position among the definitions of the column that used the zone last.
	column, index uint64
}

func (w *zoneWriter) reset() { w.column, w.defined = w.column+1, 0 }

func (w *zoneWriter) append(dst []byte, zone *time.Location) []byte {
	switch zone {
	case nil:
		return append(dst, zoneNil)
	case time.UTC:
		return append(dst, zoneUTC)
	case time.Local:
		return append(dst, zoneLocal)
	}
	def := w.definition(zone)
	if def.column == w.column {
		return binary.AppendUvarint(dst, zoneFirst+def.index)
	}
	def.column, def.index = w.column, w.defined
	w.defined++
	return append(binary.AppendUvarint(append(dst, zoneNew), uint64(len(def.data))), def.data...)
}

func (w *zoneWriter) definition(zone *time.Location) *zoneDefinition {
	if def := w.byAddress[zone]; def != nil {
		return def
	}
	if w.byAddress == nil || len(w.byAddress) >= maxCachedZones {
		w.byAddress, w.byDefinition = map[*time.Location]*zoneDefinition{}, map[string]*zoneDefinition{}
	}
	data := string(defineZone(zone))
	def := w.byDefinition[data]
	if def == nil {
		def = &zoneDefinition{data: data}
		w.byDefinition[data] = def
	}
	w.byAddress[zone] = def
	return def
}

// defineZone reads the fields of a zone by reflection, because package time does not export the
// rules.
func defineZone(zone *time.Location) []byte {
	name, v := zone.String(), reflect.ValueOf(zone).Elem()
	kinds := zoneField(v, "zone")
	changes := zoneField(v, "tx")
	future := zoneField(v, "extend").String()
	out := append(binary.AppendUvarint([]byte{fixedZone}, uint64(len(name))), name...)
	sample := time.Unix(0, 0).In(zone)
	if short, offset := sample.Zone(); kinds.Len() == 0 || kinds.Len() == 1 && future == "" && short == name && !sample.IsDST() {
		return binary.AppendUvarint(out, uint64(offset))
	}
	out[0] = ruledZone
	return appendRules(out, kinds, changes, future)
}

// appendRules appends version 2 of the format of RFC 8536, which time.LoadLocationFromTZData reads.
func appendRules(out []byte, kinds, changes reflect.Value, future string) []byte {
	var times, indexes, records, names []byte
	for i := range changes.Len() {
		times = binary.BigEndian.AppendUint64(times, uint64(zoneField(changes.Index(i), "when").Int()))
		indexes = append(indexes, byte(zoneField(changes.Index(i), "index").Uint()))
	}
	nameAt := map[string]int{}
	for i := range kinds.Len() {
		kind := kinds.Index(i)
		name := zoneField(kind, "name").String()
		if _, ok := nameAt[name]; !ok {
			nameAt[name], names = len(names), append(append(names, name...), 0)
		}
		if nameAt[name] > 255 {
			fail("the abbreviations of a time zone take more than 256 bytes; convert the time to UTC")
		}
		var summer byte
		if zoneField(kind, "isDST").Bool() {
			summer = 1
		}
		records = append(binary.BigEndian.AppendUint32(records, uint32(zoneField(kind, "offset").Int())), summer, byte(nameAt[name]))
	}
	for _, counts := range [][6]int{{}, {3: changes.Len(), 4: kinds.Len(), 5: len(names)}} {
		out = append(append(out, "TZif2"...), make([]byte, 15)...)
		for _, n := range counts {
			out = binary.BigEndian.AppendUint32(out, uint32(n))
		}
	}
	out = append(append(append(append(out, times...), indexes...), records...), names...)
	return append(out, "\n"+future+"\n"...)
}

func zoneField(v reflect.Value, name string) reflect.Value {
	f := v.FieldByName(name)
	if !f.IsValid() {
		fail("Weir cannot read time zones in this version of Go (%v has no field %s); convert the time to UTC, or upgrade Weir", v.Type(), name)
	}
	return f
}

type zoneReader struct {
	byDefinition map[string]*time.Location
	// defined holds the zones that the current column has defined.
	defined []*time.Location
}

func (r *zoneReader) reset() { r.defined = r.defined[:0] }

func (r *zoneReader) read(d *decoder) *time.Location {
	switch n := d.uvarint(); n {
	case zoneNil:
		return nil
	case zoneUTC:
		return time.UTC
	case zoneLocal:
		return time.Local
	case zoneNew:
		zone := r.load(d.take(d.uvarint()))
		r.defined = append(r.defined, zone)
		return zone
	default:
		if n-zoneFirst >= uint64(len(r.defined)) {
			malformed("unknown time zone")
		}
		return r.defined[n-zoneFirst]
	}
}

func (r *zoneReader) load(definition []byte) *time.Location {
	if zone := r.byDefinition[string(definition)]; zone != nil {
		return zone
	}
	if r.byDefinition == nil || len(r.byDefinition) >= maxCachedZones {
		r.byDefinition = map[string]*time.Location{}
	}
	d := decoder{src: definition}
	kind, name := d.uvarint(), string(d.take(d.uvarint()))
	var zone *time.Location
	if kind == fixedZone {
		zone = time.FixedZone(name, int(d.uvarint()))
	} else {
		zone = loadRules(name, definition[d.at:])
	}
	r.byDefinition[string(definition)] = zone
	return zone
}

func loadRules(name string, rules []byte) *time.Location {
	zone, err := time.LoadLocationFromTZData(name, rules)
	if err != nil {
		malformed("invalid time zone")
	}
	return zone
}
