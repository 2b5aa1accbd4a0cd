package config

import (
	"fmt"
	"slices"
	"strings"
)

// idElement makes a key of the table a template: a Set has one such option for each id of its job.
const idElement = ".ID."

// ForID returns the key that a template, such as BadRecordsDir, has for one id.
func ForID(template, id string) string { return strings.Replace(template, idElement, "."+id+".", 1) }

// optionsFor returns the options of the table, with each template replaced by its option for each id.
func optionsFor(ids []string) []*Option {
	var all []*Option
	for _, o := range options {
		if !strings.Contains(o.Key, idElement) {
			all = append(all, o)
			continue
		}
		for _, id := range ids {
			instance := *o
			instance.Key, instance.Template = ForID(o.Key, id), o.Key
			all = append(all, &instance)
		}
	}
	return all
}

// unknownID reports whether an unknown key or variable matches a template. That is an error unless
// the Set has no ids. spell converts a key to the spelling of name.
func (s *Set) unknownID(origin Origin, name string, spell func(key string) string) (bool, error) {
	for _, o := range options {
		at := strings.Index(o.Key, idElement)
		if at < 0 {
			continue
		}
		template := spell(o.Key)
		at += len(template) - len(o.Key)
		prefix, suffix := template[:at+1], template[at+len(idElement)-1:]
		rest, hasPrefix := strings.CutPrefix(name, prefix)
		id, hasSuffix := strings.CutSuffix(rest, suffix)
		if !hasPrefix || !hasSuffix {
			continue
		}
		if len(s.ids) == 0 {
			return true, nil
		}
		hint := "its ids are " + strings.Join(s.ids, ", ")
		if near := nearest(id, s.ids); near != "" {
			hint += "; did you mean " + spell(ForID(o.Key, near)) + "?"
		}
		return true, fmt.Errorf("%s: %s: the job has no source, operator or sink with the id %q; %s", origin, o.Key, id, hint)
	}
	return false, nil
}

// checkVariable returns an error if the variable of o also stands for another option, as it does for
// the ids "a-b" and "a_b".
func (s *Set) checkVariable(o *Option) error {
	name := Env(o.Key)
	if i := slices.IndexFunc(s.options, func(other *Option) bool { return other != o && Env(other.Key) == name }); i >= 0 {
		return fmt.Errorf("environment: %s can mean %s or %s: set the key with -D or in the configuration file", name, s.options[i].Key, o.Key)
	}
	return nil
}
