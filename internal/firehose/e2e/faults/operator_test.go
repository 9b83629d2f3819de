package faults

import (
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/testrig/overtls"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

const adminToken = "an-admin-token-for-these-tests"

// operate posts an action to /admin/firehose/host or /admin/firehose/account.
func operate(t *testing.T, addr, route, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, overtls.URL(t, addr)+"/admin/firehose/"+route, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+adminToken)
	request.Close = true
	response, err := (&http.Transport{TLSClientConfig: overtls.ClientConfig()}).RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s: status %d", body, response.StatusCode)
	}
}

// F67: a takedown hides the held commits of one account, on every relay of the
// database, and restore shows them again.
func TestTakedownReachesTheReplay(t *testing.T) {
	host, dir := startSource(t), t.TempDir()
	settings := []string{"FIREHOSE_UPSTREAMS=ws://" + host.addr, "FIREHOSE_ADMIN_TOKEN=" + adminToken, "FIREHOSE_CURSOR_PERSIST_MS=100"}
	p := start(t, dir, settings...)
	live, down, other := follow(t, p.Addr, noCursor), newRepo(0), newRepo(1)
	poll.Until(t, "the host", func() bool { return host.connections() == 1 })
	sent := []message{down.commit(10), down.sync(), down.identity(), other.commit(10)}
	host.add(sent...)
	live.want(t, sent...)
	wantReplay := func(messages []message, announced int) {
		t.Helper()
		poll.Until(t, "the announcement", func() bool { return live.count() == len(sent)+announced })
		replay := follow(t, p.Addr, 0)
		poll.Until(t, "the replay", func() bool { return replay.last() == live.last() })
		got := replay.got()
		if len(got) != len(messages)+announced {
			t.Fatalf("the replay has %v", got)
		}
		for i, m := range messages {
			if got[i].id != m.id {
				t.Errorf("frame %d is %v, want %s", i, got[i], m.id)
			}
		}
		if last := got[len(got)-1]; last.kind != firehose.KindAccount {
			t.Errorf("the replay ends with %v", last)
		}
	}
	takedown := `{"did":"` + down.did + `","action":"takedown"}`
	operate(t, p.Addr, "account", takedown)
	wantReplay(sent[2:], 1)
	operate(t, p.Addr, "account", `{"did":"`+down.did+`","action":"restore"}`)
	wantReplay(sent, 2)
	operate(t, start(t, dir, settings...).Addr, "account", takedown)
	wantReplay(sent[2:], 3)
}
