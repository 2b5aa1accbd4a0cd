package columns

import (
	"slices"
	"strings"
	"testing"
)

func TestMatch(t *testing.T) {
	for name, c := range map[string]struct {
		fields  []Field
		columns []string
		want    []int
		err     string
	}{
		"exact before json":     {[]Field{{"ID", "id"}}, []string{"id", "ID"}, []int{1}, ""},
		"json before case":      {[]Field{{"User", "login"}}, []string{"user", "login"}, []int{1}, ""},
		"case and underscores":  {[]Field{{Name: "UserID"}, {"N", "item-count"}}, []string{"Item Count", "USER_ID"}, []int{1, 0}, ""},
		"a taken column":        {[]Field{{Name: "Id"}, {Name: "ID"}}, []string{"ID"}, []int{Missing, 0}, ""},
		"an unnamed column":     {[]Field{{Name: "A"}}, []string{"", "_"}, []int{Missing}, ""},
		"unused duplicates":     {[]Field{{Name: "A"}}, []string{"x", "x", "A"}, []int{2}, ""},
		"one column, two tags":  {[]Field{{Name: "a"}, {Name: "a"}}, []string{"a"}, []int{0, 0}, ""},
		"duplicate columns":     {[]Field{{Name: "A"}}, []string{"A", "A"}, nil, `two columns "A"`},
		"two similar columns":   {[]Field{{Name: "UserID"}}, []string{"user_id", "userid"}, nil, `tag csv:"user_id"`},
		"two fields, one match": {[]Field{{Name: "Id"}, {Name: "ID"}}, []string{"id"}, nil, "both field Id and field ID"},
	} {
		got, err := Match(c.fields, c.columns, "csv")
		if !slices.Equal(got, c.want) || (err != nil) != (c.err != "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: got %v, %v; want %v, %q", name, got, err, c.want, c.err)
		}
	}
}

func TestRequireAny(t *testing.T) {
	fields, columns := []Field{{Name: "A"}, {Name: "B"}}, slices.Repeat([]string{"x"}, 1000)
	if err := RequireAny([]int{Missing, 3}, fields, columns, "avro"); err != nil {
		t.Error(err)
	}
	if err := RequireAny([]int{Missing, Missing}, fields, columns, "avro"); err == nil || !strings.Contains(err.Error(), "and 980 more") {
		t.Errorf("got %v", err)
	}
}
