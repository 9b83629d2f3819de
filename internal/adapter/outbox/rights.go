package outbox

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/publish"
	"github.com/sluice-relay/sluice/internal/client"
)

// rightsTimeout bounds each step of asking for rights, which takes four round trips.
const rightsTimeout = 2 * time.Second

// Accepted reports whether the relay accepts its token now.
func Accepted(ctx context.Context, relay *client.Relay) bool {
	ctx, cancel := client.WithSilenceTimeout(ctx, rightsTimeout, context.DeadlineExceeded)
	defer cancel()
	_, err := publish.Rights(ctx, relay.Observed())
	return err == nil
}

// TokenWarning asks the relay for its token's rights, and returns a warning unless
// they are exactly "publish". It returns "" if the relay does not tell.
func TokenWarning(ctx context.Context, relay *client.Relay) string {
	ctx, cancel := client.WithSilenceTimeout(ctx, rightsTimeout, context.DeadlineExceeded)
	defer cancel()
	const advice = ` An agent can read it in the adapter's settings. Install again with --token-file and a token that may only "publish".`
	switch rights, err := publish.Rights(ctx, relay.Observed()); {
	case err != nil:
		return ""
	case rights == nil:
		return "Warning: no grant limits the token, so its holder can approve the agent's questions." + advice
	case !slices.Contains(rights, "publish"):
		return `Warning: the token may not "publish", so the relay will refuse the adapter's events.`
	case len(rights) > 1:
		return "Warning: the token has more rights than the adapter needs: " + strings.Join(rights, ", ") + "." + advice
	}
	return ""
}
