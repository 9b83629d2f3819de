package relay_test

import (
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/surface/adminapi"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// awaitRecorded waits until each of wanted is the ID of a series that has left
// zero, or part of a moment.
func awaitRecorded(t *testing.T, f *fixture.Relay, wanted ...string) {
	t.Helper()
	if !poll.Within(poll.Patience, func() bool {
		h := f.Server.Monitor().Hour(0)
		wanted = slices.DeleteFunc(wanted, func(w string) bool {
			return slices.ContainsFunc(h.Series, func(s adminapi.Series) bool { return s.ID == w && slices.Max(s.Values) > 0 }) ||
				slices.ContainsFunc(h.Moments, func(m adminapi.Moment) bool { return strings.Contains(m.Text, w) })
		})
		return len(wanted) == 0
	}) {
		t.Fatalf("the hour lacks %q; moments: %v", wanted, f.Server.Monitor().Hour(0).Moments)
	}
}

func TestHourRecordsEverySurface(t *testing.T) {
	t.Parallel()
	for surface, use := range map[string]func(*testing.T, *fixture.Relay){
		"aep": func(t *testing.T, f *fixture.Relay) {
			f.Stream(t, "", relaytest.StreamOptions{})
			f.AwaitLive(t)
			f.Fill(t, "s", 1, 500)
			awaitRecorded(t, f, "deliveries.aep", "delay.longest", "memory.window", "commits.history", "commit_time.history")
		},
		"aepws": func(t *testing.T, f *fixture.Relay) {
			sub := f.AEPWSSocket(t, "sub")
			sub.Say(`{"type":"subscription.requested","id":"r","payload":{"types":"task.*"}}`)
			sub.Want("subscription.created")
			f.AwaitLive(t)
			f.AEPWSSocket(t, "pub").Say(fixture.AEPWSDomain("p", "e"))
			awaitRecorded(t, f, "deliveries.aepws", "delay.longest", "memory.aepws", "commits.aepws", "commit_time.aepws")
		},
		"firehose": func(t *testing.T, f *fixture.Relay) {
			f.Follow(t, "", relaytest.WSOptions{})
			f.AwaitLive(t)
			f.PublishFrame(t, 1)
			awaitRecorded(t, f, "deliveries.firehose", "delay.longest", "memory.firehose", "commit_time.firehose")
		},
		"sync": func(t *testing.T, f *fixture.Relay) {
			if got := f.Push(t, "/v1/events"); got != http.StatusOK {
				t.Fatalf("push: %d", got)
			}
			awaitRecorded(t, f, "commits.sync", "commit_time.sync")
		},
	} {
		t.Run(surface, func(t *testing.T) {
			t.Parallel()
			f := fixture.Start(t, fixture.FirehoseEnv("SLUICE_SURFACES", "aep,aepws,sync,firehose", "SLUICE_HISTORY", "8MiB",
				"SLUICE_LOOPS", "1", "SLUICE_ADMIN", "127.0.0.1:0"))
			use(t, f)
			awaitRecorded(t, f, "events."+surface, "sent.all", "busy.0", "process.resident")
		})
	}
}

func TestHourNamesWhatHoldsMemory(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"SLUICE_ADMIN": "127.0.0.1:0"})
	f.Stream(t, "", relaytest.StreamOptions{RecvBytes: 4096}) // never read
	f.AwaitLive(t)
	f.Fill(t, "quiet", 200, 500)
	f.Fill(t, "loud", 120, 50_000)
	awaitRecorded(t, f, "memory.buffers", `its busiest session, "loud"`,
		"memory.backlog", "lag.aep", "behind.aep", "consumer at 127.0.0.1:")
}

func TestHourNamesAConsumerWithItsGrant(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, map[string]string{"SLUICE_ADMIN": "127.0.0.1:0", "SLUICE_SEND_BUFFER": "16384"})
	ws := f.Socket(t, `{"type":"hello","versions":["0.1"],"role":"both","identity":{"agent":"wall\u001b[2J"}}`)
	ws.Subscribe(`{"type":"subscribe","id":"q"}`) // never read again
	f.AwaitLive(t)
	backlog := regexp.MustCompile(`unsent=\d{7}`)
	for n := 0; !backlog.MatchString(tableLines(t, f, "")); n++ {
		if n == 200 {
			t.Fatal("the consumer has no backlog")
		}
		f.Fill(t, "s"+strconv.Itoa(n), 5, 50_000)
	}
	awaitRecorded(t, f, `The consumer "wall\x1b[2J" at 127.0.0.1:`, `(grant "(plain)", fleet *)`)
}

func TestHourBlamesBufferGrowthOnASession(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"SLUICE_ADMIN": "127.0.0.1:0"})
	for seq := range uint64(100) {
		unbuffered := relaytest.Padded("", 0, "notice", 60_000)
		unbuffered.Type, unbuffered.NoSeq = "agent.heartbeat", true
		f.Post(t, relaytest.Padded("a\nb", seq, "notice", 50_000).JSON(), unbuffered.JSON())
	}
	awaitRecorded(t, f, `its busiest session, "a\nb", wrote 100%`)
}

func TestHourBlamesManySmallSessionsOnTheirAgent(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"SLUICE_ADMIN": "127.0.0.1:0"})
	for i := range 100 {
		e := relaytest.Padded(strings.Repeat("s", i+1), 0, "notice", 50_000)
		e.Agent = "crawler"
		f.Post(t, e.JSON())
	}
	awaitRecorded(t, f, `Agent "crawler" of fleet default wrote the most, about 100%`)
}

func TestHourNamesTheSenderOfUnfinishedInput(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"SLUICE_ADMIN": "127.0.0.1:0", "SLUICE_LOOPS": "1"})
	half := f.Request("POST", "/events", "AEP-Version: 0.1", "Content-Type: application/json", "Content-Length: 1000000") +
		`{"data":"` + strings.Repeat("x", 500_000)
	for range 40 {
		conn, err := net.Dial("tcp", f.Server.Addr())
		fixture.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		_, err = io.WriteString(conn, half)
		fixture.NoError(t, err)
	}
	awaitRecorded(t, f, "about 100%, comes from 127.0.0.1 (")
}

func TestHourIsNotSampledWithoutAnAdminListener(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"SLUICE_ADMIN": "off"})
	if h := f.Server.Monitor().Hour(0); len(h.Times) > 0 { // Start would take the first sample
		t.Errorf("%d series are sampled", len(h.Series))
	}
}
