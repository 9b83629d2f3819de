package validate

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/input"
)

// Problem is what is wrong with one line.
type Problem struct {
	File string `json:"file"`
	// Line counts from 1, Column in bytes from 1; 0 if the whole line is meant.
	Line   int64 `json:"line"`
	Column int   `json:"column,omitempty"`
	// Rule is the broken rule of the relay's contract, such as R102: a code for
	// programs, which messages leave out.
	Rule   string `json:"rule"`
	Reason string `json:"reason"`
	// Warning is set if the event can still be sent.
	Warning bool `json:"warning,omitempty"`
}

// String returns FILE:LINE: reason, with the column after the line if
// there is one. It is not escaped for a terminal.
func (p Problem) String() string {
	place := p.File + ":" + strconv.FormatInt(p.Line, 10)
	if p.Column > 0 {
		place += ":" + strconv.Itoa(p.Column)
	}
	kind := ""
	if p.Warning {
		kind = "warning: "
	}
	return fmt.Sprintf("%s: %s%s", place, kind, p.Reason)
}

// arrayHint tells what to do with an array among lines of events.
const arrayHint = ": this is an array; write its elements one per line (jq -c '.[]')"

// problemOf describes the scanner's refusal of rec.Raw.
func problemOf(rec input.Record, err error) Problem {
	p := Problem{Line: rec.Line, Rule: "R70", Reason: err.Error()}
	if syntax, ok := errors.AsType[*aep.SyntaxError](err); ok {
		p.Reason = "not JSON: " + syntax.Reason
		if syntax.Reason == reasonDepth {
			p.Rule = "R80"
		}
		p.Line, p.Column = rec.Position(syntax.Offset)
	}
	if broken, ok := errors.AsType[*aep.EnvelopeError](err); ok {
		p.Rule = broken.Rule
		if rec.Text[0] == '[' {
			p.Reason += arrayHint
		}
	}
	p.Reason = rec.Explain(input.AEP, p.Reason)
	return p
}

// reasonDepth is the reason of a text that is nested too deep.
var reasonDepth = func() string {
	var s aep.Scanner
	deep := make([]byte, 1001)
	for i := range deep {
		deep[i] = '['
	}
	syntax, _ := errors.AsType[*aep.SyntaxError](s.Scan(deep))
	return syntax.Reason
}()
