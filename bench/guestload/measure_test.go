package guestload

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// TestMain lets the test binary be the relay.
func TestMain(m *testing.M) {
	if slices.Contains(os.Args, "serve") {
		os.Exit(testrelay.Serve())
	}
	os.Exit(m.Run())
}

// The guest's side runs on this machine too, at a size that fits it.
func TestMeasureReportsThroughTheConsole(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	console, err := os.Create(filepath.Join(t.TempDir(), "console"))
	if err != nil {
		t.Fatal(err)
	}
	defer console.Close()
	tab := &table{form: Form{TLS: true, Sizes: []int{sizeStep}}}
	err = Measure(t.Context(), self, tab.form, console)
	text, _ := os.ReadFile(console.Name())
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	take := func(s step) error {
		tab.add(s)
		return nil
	}
	if err := readConsole(bytes.NewReader(text), io.Discard, take); err != nil {
		t.Fatal(err)
	}
	// In each fleet, 200 deliveries of routine events and 26 of each question.
	report := string(tab.appendMarkdown(nil))
	if !strings.Contains(report, "| deliveries, none lost | 5,040 |\n") || strings.Contains(report, "|  |") {
		t.Errorf("the report is not complete:\n%s", report)
	}
}

func TestEndedGuestKeepsItsFinishedSizes(t *testing.T) {
	console := "booting\r\nstep: {\"Consumers\":2000,\"SetUp\":170000}\r\n4000 consumers are connected\r\n"
	tab := &table{form: Form{Sizes: []int{2000, 4000}}}
	err := readConsole(strings.NewReader(console), io.Discard, func(s step) error {
		tab.add(s)
		return nil
	})
	if err == nil {
		t.Error("a guest that did not pass is no error")
	}
	report := string(tab.appendMarkdown(nil))
	for _, want := range []string{"| set-up, each | 170.0k |\n", "did not reach its end, a shutdown with 4,000"} {
		if !strings.Contains(report, want) {
			t.Errorf("no %q in\n%s", want, report)
		}
	}
}

func TestGrowthFasterThanLinearFails(t *testing.T) {
	tab := &table{steps: []step{{Consumers: 2000, SetUp: 100, Flow: 10}, {Consumers: 4000, SetUp: 140, Flow: 20}}}
	const want = "Without TLS: steady flow, each delivery: 2.0 times as much at 4000 consumers as at 2000"
	if err := tab.checkGrowth(); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestBadSizesAreRefused(t *testing.T) {
	for _, sizes := range [][]int{{-2000}, {1000}, {4000, 2000}, {2000, 2000}, {2_000_000}} {
		if (Form{Sizes: sizes}).Check() == nil {
			t.Errorf("%v is accepted", sizes)
		}
	}
}
