package goclient

import (
	"context"
	"testing"

	"github.com/sluice-relay/sluice/engine/client"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

const token = "a-token-for-the-go-client"

// startRelay returns the address of a relay in this process.
func startRelay(t *testing.T, settings ...string) string {
	r := fixture.StartUnchecked(t, append(settings, "AEP_TOKEN="+token)...)
	t.Cleanup(func() { fixture.Stop(t, r) })
	return "http://" + r.Addr()
}

func connect(tb testing.TB, o client.Options) *client.Client {
	tb.Helper()
	o.Token = token
	c, err := client.Connect(o)
	must(tb, err)
	tb.Cleanup(func() { must(tb, c.Close(context.Background())) })
	return c
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
