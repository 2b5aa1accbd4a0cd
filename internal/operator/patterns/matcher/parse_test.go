package matcher

import (
	"fmt"
	"testing"
	"time"
)

func TestStepsOfADescriptionWithCallsInItsNames(t *testing.T) {
	const description = `Begin("a.Next(\"x\").StepWithin(1s)").Times(2).NotNext("b").FollowedBy("c").` +
		`StepWithin(1m0s).Within(1h0m0s).SkipToFirst("c")`
	var got string
	for _, s := range StepsOf(description) {
		got += fmt.Sprintf("%v %s %v; ", s.Link, s.Name, s.Within)
	}
	if want := `Next a.Next("x").StepWithin(1s) 0s; NotNext b 0s; FollowedBy c 1m0s; `; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestStepsOfADescriptionWithSequences(t *testing.T) {
	step := func(name string) Builder { return Begin(name, nil, false) }
	inner := step("b").Optional().AddSequence(Next, step("c")).Repeat("OneOrMore", 1, Unbounded)
	b := BeginSequence(step("a")).Repeat("Times", 2, 2).AddSequence(FollowedBy, inner).Repeat("AtLeast", 0, Unbounded)
	var got string
	for _, s := range StepsOf(b.Add(Next, "d", nil, false).String()) {
		got += s.Name
	}
	if want := "aa" + "bccc" + "bccc" + "bccc" + "d"; got != want {
		t.Errorf("%v has the steps %s, want %s", b, got, want)
	}
}

// FuzzDescription uses its input both as a stored description and as the name of a step.
func FuzzDescription(f *testing.F) {
	f.Add(`Begin("a").AtLeast(2).StepWithin(1s).NotFollowedBy("b").Within(1m0s)`)
	f.Add(`").StepWithin(1s).Next("\`)
	f.Add(`BeginSequence(Begin("a").NextSequence(Begin("b")).Times(2000000000)).AtLeast(1).Optional()`)
	f.Fuzz(func(t *testing.T, text string) {
		StepsOf(text)
		b := Begin("first", nil, false).Add(FollowedBy, text, nil, false)
		limited := b.StepWithin(time.Second).String()
		if got := WithoutStepLimits(limited); got != b.String() {
			t.Errorf("%s without its limits is %s", limited, got)
		}
		if steps := StepsOf(limited); len(steps) != 2 || steps[1].Name != text || steps[1].Within != time.Second {
			t.Errorf("%s has the steps %+v", limited, steps)
		}
	})
}
