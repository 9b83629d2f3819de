package breakdown

import (
	"slices"

	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// byCurrency has an element for each currency whose amounts are not 0. It is a slice because
// most rows have one currency, for which a map would take several times the memory.
type byCurrency []inCurrency

type inCurrency struct {
	currency string
	usage.Amounts
}

func (all *byCurrency) add(currency string, amounts usage.Amounts) {
	i := all.indexOf(currency)
	if i < 0 {
		i = len(*all)
		*all = append(*all, inCurrency{currency: currency})
	}
	held := &(*all)[i]
	held.Amounts = held.Plus(amounts)
	if held.Amounts == (usage.Amounts{}) { // its usage was moved to an adapter's names (R2302)
		*all = slices.Delete(*all, i, i+1)
	}
}

func (all byCurrency) indexOf(currency string) int {
	return slices.IndexFunc(all, func(c inCurrency) bool { return c.currency == currency })
}

func (all byCurrency) sum() Sum {
	s := Sum{Cost: map[string]float64{}}
	var tokens usage.Amounts
	for _, c := range all {
		tokens = tokens.Plus(c.Amounts)
		if c.currency != "" && c.Cost >= 0 {
			s.Cost[shown(c.currency)] += float64(c.Cost) / usage.CostUnits
		}
	}
	s.InputTokens = max(tokens.Input, 0)
	s.OutputTokens = max(tokens.Output, 0)
	s.TokensWithoutCost = max(s.InputTokens+s.OutputTokens-max(tokens.Priced, 0), 0)
	return s
}

// shown returns a name of the totals as an answer has it.
func shown(name string) string {
	if name == usage.Overflow {
		return usage.Other
	}
	return name
}
