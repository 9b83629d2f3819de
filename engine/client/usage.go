package client

import (
	"bytes"
	"context"
	"math"
	"strconv"
	"strings"
)

const (
	typeUsage        = "x.sluice.usage.reported"
	maxTokens        = 1<<53 - 1
	maxCurrencyBytes = 16 // the relay counts no longer one
)

// Usage is what one call of a model has used. The relay adds it up, and has no price list.
type Usage struct {
	Model                     string
	InputTokens, OutputTokens int64
	Cost                      float64
	Currency                  string // such as "USD"; without it, the cost is unknown and must be 0
}

// usageData is a Usage under the names that the relay counts (R1106).
type usageData struct {
	Model        string   `json:"gen_ai.request.model,omitempty"`
	InputTokens  int64    `json:"gen_ai.usage.input_tokens"`
	OutputTokens int64    `json:"gen_ai.usage.output_tokens"`
	Cost         costData `json:"cost,omitzero"`
}

type costData struct {
	Total    float64 `json:"total"`
	Currency string  `json:"currency"`
}

// Usage adds to the tokens and cost of the run. It waits like [Session.Emit].
func (r *Run) Usage(ctx context.Context, u Usage) error {
	switch {
	case min(u.InputTokens, u.OutputTokens) < 0, max(u.InputTokens, u.OutputTokens) > maxTokens:
		return usage("a count of tokens must be between 0 and 2^53-1")
	case u.Cost < 0, math.IsNaN(u.Cost), math.IsInf(u.Cost, 0):
		return usage("a cost must be finite, and not negative")
	case (u.Cost != 0 || u.Currency != "") && !isCurrency(u.Currency):
		return usage(`a cost needs a currency of up to %d bytes, such as "USD"`, maxCurrencyBytes)
	}
	data := usageData{u.Model, u.InputTokens, u.OutputTokens, costData{u.Cost, u.Currency}}
	_, err := r.Emit(ctx, typeUsage, data, Attributes{"capture": "metadata"})
	return err
}

// checkUsage reports the first drafted event whose usage the relay would not count (R5102).
func (c *Client) checkUsage(p pending) {
	mayCount := p.typ == typeUsage || p.typ == "tool.completed" || p.typ == "run.started" || endsRun(p.typ)
	if !mayCount || c.warnedOfUsage.Load() || (p.typ != typeUsage && !mentionsUsage(p.text)) {
		return
	}
	ignored, counts := readUsage(value(append(p.text, '}')).get("data"))
	what := strconv.Quote(ignored)
	switch {
	case ignored != "":
	case p.typ == typeUsage && !counts:
		what = "anything"
	default:
		return
	}
	if !c.warnedOfUsage.Swap(true) {
		c.problems.report(usage("the relay does not count %s in this %s: use Run.Usage, or the members "+
			"gen_ai.usage.input_tokens, gen_ai.usage.output_tokens and cost with total and currency", what, p.typ))
	}
}

// mentionsUsage spares most events the walk over their members.
func mentionsUsage(text []byte) bool {
	return bytes.Contains(text, []byte(`okens"`)) || bytes.Contains(text, []byte(`usage"`)) || bytes.Contains(text, []byte(`cost"`))
}

// readUsage returns a member that only looks like usage, or else whether any member counts.
func readUsage(data value) (ignored string, counts bool) {
	for name, member := range data.members() {
		if string(member) == "null" {
			continue
		}
		switch string(name) {
		case "inputTokens", "input_tokens", "outputTokens", "output_tokens", "tokens", "usage":
			return string(name), false
		case "gen_ai.usage.input_tokens", "gen_ai.usage.output_tokens":
			n, ok := amountOf(string(member))
			counts = counts || (ok && n == math.Trunc(n))
		case "cost":
			if _, ok := amountOf(strings.Trim(string(member.get("total")), `"`)); !ok || !isCurrency(member.text("currency")) {
				return "cost", false
			}
			counts = true
		}
	}
	return "", counts
}

func isCurrency(text string) bool { return text != "" && len(text) <= maxCurrencyBytes }

// amountOf reads a decimal that is not negative.
func amountOf(text string) (n float64, ok bool) {
	n, err := strconv.ParseFloat(text, 64)
	return n, err == nil && n >= 0 && strings.Trim(text, "0123456789.eE+-") == "" // ParseFloat also takes Inf
}
