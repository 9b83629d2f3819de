package main

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

// Every hook of a coding agent starts the program, so our packages prepare little
// before main. They take about 0.6 MB.
func TestStartAllocatesLittle(t *testing.T) {
	t.Parallel()
	const mostBytes = 1 << 20
	cmd, stderr := cmdtest.Command(t, []string{"GODEBUG=inittrace=1"}, "version")
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
	line := regexp.MustCompile(`(?m)^init github.com/sluice-relay/(\S+) .* (\d+) bytes`)
	total := 0
	for _, match := range line.FindAllStringSubmatch(stderr.String(), -1) {
		if !strings.Contains(match[1], "internal/testrig/") {
			n, _ := strconv.Atoi(match[2])
			total += n
		}
	}
	if total == 0 || total > mostBytes {
		t.Errorf("%d bytes, want at most %d; build large values on first use:\n%s", total, mostBytes, stderr)
	}
}
