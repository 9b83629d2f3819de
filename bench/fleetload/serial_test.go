package fleetload

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestSerialReportsEachStep(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := QuickSerial.Run(t.Context(), Options{Relay: self, Client: []string{self, "client"}, Progress: io.Discard}, &out); err != nil {
		t.Fatal(err)
	}
	for _, step := range serialSteps {
		want := 2
		if step.history {
			want = 1
		}
		if got := strings.Count(out.String(), step.title); got != want {
			t.Errorf("%d rows of %s, want %d", got, step.title, want)
		}
	}
	if !regexp.MustCompile(`events in a commit \| [1-9][0-9]+ `).MatchString(out.String()) {
		t.Errorf("the history is not saturated in\n%s", &out)
	}
	if !regexp.MustCompile(`the whole relay \| [0-9.]+ us \([1-9]`).MatchString(out.String()) {
		t.Errorf("no samples in\n%s", &out)
	}
}

func TestSerialRefusesABadRate(t *testing.T) {
	if err := (Serial{}).Run(t.Context(), Options{}, nil); !errors.Is(err, ErrOptions) {
		t.Errorf("got %v", err)
	}
}

// A method that was renamed would seem to take no time.
func TestSerialStepsNameMethodsThatExist(t *testing.T) {
	parts := regexp.MustCompile(`^(.+)\.\(\*(\w+)\)\.(\w+)$`)
	for _, step := range append(slices.Clone(serialSteps), matching) {
		for _, method := range step.methods {
			m := parts.FindStringSubmatch(method)
			files, _ := filepath.Glob(filepath.Join("../..", m[1], "*.go"))
			declared := regexp.MustCompile(`func \(\w+ \*` + m[2] + `\) ` + m[3] + `\(`)
			if !slices.ContainsFunc(files, func(name string) bool {
				text, _ := os.ReadFile(name)
				return declared.Match(text)
			}) {
				t.Errorf("%s does not exist", method)
			}
		}
	}
}
