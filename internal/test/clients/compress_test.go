package clients

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/auth/signed"
)

// R3800
func TestAReaderGetsCompressedEventsOnlyIfItAsks(t *testing.T) {
	const count, size = 10, 100_000
	forEachClient(t, func(t *testing.T, team *team) {
		team.start("SLUICE_COMPRESS=on")
		team.fill("s", count, size)
		link := startCounter(t, team.plain)
		reader := team.driver()
		reader.do("connect", object{"url": link.url, "token": team.sign(signed.Claims{Subject: "reader"})})
		for _, compress := range []bool{true, false} {
			reader.do("follow", object{"cursor": "start", "compress": compress})
			if last := reader.next(count)[count-1]; last.Event.Seq != count-1 {
				t.Fatalf("the last event has seq %d", last.Event.Seq)
			}
			received := link.received.Swap(0)
			if isSmall := received < count*size/2; isSmall != compress {
				t.Errorf("with compress %v, the reader took %d bytes", compress, received)
			}
		}
	})
}

// Each event is the last for now, so an inflater that waited for more would withhold it.
// With "auto" the stream is gzip of stored blocks, and with "off" it is plain (R3800).
func TestACompressedStreamIsLiveAndResumes(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start("SLUICE_COMPRESS=on")
		reader := team.join("bob", nil)
		reader.do("follow", object{"cursor": "start", "compress": true})
		expect := func(session string) {
			t.Helper()
			team.fill(session, 1, 500)
			if it := reader.next(1)[0]; it.Event.Session != session {
				t.Fatalf("got %+v, want an event of %s", it, session)
			}
		}
		expect("replayed")
		expect("live")
		for _, mode := range []string{"auto", "off"} {
			team.stop()
			team.start("SLUICE_COMPRESS=" + mode)
			expect(mode + "-replayed")
			expect(mode + "-live")
		}
	})
}
