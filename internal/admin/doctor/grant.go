package doctor

import (
	"context"
	"encoding/json"
	"strings"
)

// ifObserver is ifAEP for a check that needs the right to observe.
func (d *doctor) ifObserver(check func(context.Context) finding) func(context.Context) finding {
	return d.ifAEP(func(ctx context.Context) finding {
		if d.noObserve {
			return skip("the token may not observe")
		}
		return check(ctx)
	})
}

// tokenRefusal returns the relay's reason if it refused a request because of its
// token or grant, and "" otherwise.
func (a *answer) tokenRefusal() string {
	var body struct{ Error, Detail string }
	if json.Unmarshal(a.body, &body) != nil || (body.Error != "unauthorized" && !strings.HasPrefix(body.Error, "token-")) {
		return ""
	}
	return quote(body.Detail)
}
