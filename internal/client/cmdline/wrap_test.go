package cmdline

import (
	"slices"
	"strings"
	"testing"
)

const sampleHelp = `DESCRIPTION:
   Prints the events of one session, or
   of all:

      sluice tail --session demo --json  # for programs

      behind  the relay has events that
              are not here yet

   - one item that is longer than a line
   - another

OPTIONS:
   --url URL  address of the relay, with a scheme and optionally a port
`

func TestWrapHelp(t *testing.T) {
	const want = `DESCRIPTION:
   Prints the events of one
   session, or of all:

      sluice tail --session demo --json  # for programs

      behind
          the relay has events
          that are not here
          yet

   - one item that is longer
     than a line
   - another

OPTIONS:
   --url URL
       address of the relay,
       with a scheme and
       optionally a port
`
	if got := WrapHelp(sampleHelp, 30); got != want {
		t.Errorf("at 30 columns:\n%s", got)
	}
	const beside = "   --url URL  address of the relay, with a scheme and\n              optionally a port\n"
	if got := WrapHelp(sampleHelp, 60); !strings.HasSuffix(got, beside) {
		t.Errorf("at 60 columns:\n%s", got)
	}
}

func FuzzWrapHelpKeepsWords(f *testing.F) {
	f.Add(sampleHelp, 1)
	f.Fuzz(func(t *testing.T, text string, width int) {
		if got := WrapHelp(text, width); !slices.Equal(strings.Fields(got), strings.Fields(text)) {
			t.Errorf("%q became %q", text, got)
		}
	})
}
