package guestload

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/bench/results"
	"github.com/sluice-relay/sluice/bench/runner"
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
	form := Form{TLS: true, Sizes: []int{sizeStep}}
	err = Measure(t.Context(), self, form, console)
	text, _ := os.ReadFile(console.Name())
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	report, _, err := replay(t, form, string(text))
	if err != nil {
		t.Fatal(err)
	}
	// In each fleet, 200 deliveries of routine events and 26 of each question.
	if !strings.Contains(report, "| deliveries, none lost | 5,040 |\n") {
		t.Errorf("the deliveries are wrong:\n%s", report)
	}
	for _, m := range shown {
		if !strings.Contains(report, "| "+m.Name+" | ") {
			t.Errorf("no row for %q:\n%s", m.Name, report)
		}
	}
}

// replay runs the host's side with an emulator that only prints a console. It returns the report,
// and how often the results were saved.
func replay(t *testing.T, f Form, console string) (report string, saves int, err error) {
	t.Helper()
	dir := t.TempDir()
	m := Machine{QEMU: filepath.Join(dir, "qemu")}
	err = errors.Join(
		os.WriteFile(m.QEMU, []byte("#!/bin/sh\nexec cat \"$0.console\"\n"), 0o700),
		os.WriteFile(m.QEMU+".console", []byte(console), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	m.image = func(context.Context, string, Form) (string, error) { return "none", nil }
	b := m.Benchmark([]Form{f, {TLS: !f.TLS}}, func(*results.Benchmark) error {
		saves++
		return nil
	})
	run, err := runner.Run(t.Context(), b, runner.Options{})
	return run.Markdown(), saves, err
}

// consoleOf returns the lines of steps, as a serial console ends them.
func consoleOf(steps ...step) string {
	var text strings.Builder
	n := &node{console: &text}
	for _, s := range steps {
		n.crowds.consumers = s.Consumers
		n.print(s.Values...)
	}
	return strings.ReplaceAll(text.String(), "\n", "\r\n")
}

func TestEndedGuestKeepsItsFinishedSizes(t *testing.T) {
	console := "booting\r\n" + consoleOf(step{2000, []results.Value{setUp.Of(170_000)}}) + "4000 consumers are connected\r\n"
	report, saves, err := replay(t, Form{Sizes: []int{2000, 4000}}, console)
	if !errors.Is(err, runner.ErrFailed) || saves != 1 {
		t.Errorf("a guest that did not pass: %v, saved %d times", err, saves)
	}
	for _, want := range []string{"| 2000 without TLS |", "| 170,000 |\n", "the guest ended early"} {
		if !strings.Contains(report, want) {
			t.Errorf("no %q in\n%s", want, report)
		}
	}
}

func TestGrowthFasterThanLinearFails(t *testing.T) {
	console := consoleOf(
		step{2000, []results.Value{setUp.Of(100), flowCost.Of(10)}},
		step{4000, []results.Value{setUp.Of(140), flowCost.Of(20)}},
	)
	_, saves, err := replay(t, Form{Sizes: []int{2000, 4000}}, console+passedLine+"\r\n")
	const want = "without TLS, guest: steady flow, each delivery: 2.0 times as much at 4000 consumers as at 2000"
	if err == nil || !strings.HasSuffix(err.Error(), want) || saves != 2 {
		t.Errorf("got %v after %d saves, want %s", err, saves, want)
	}
}

func TestBadSizesAreRefused(t *testing.T) {
	for _, sizes := range [][]int{{-2000}, {1000}, {4000, 2000}, {2000, 2000}, {2_000_000}} {
		if (Form{Sizes: sizes}).Check() == nil {
			t.Errorf("%v is accepted", sizes)
		}
	}
}
