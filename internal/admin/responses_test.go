package admin

import (
	"strings"
	"testing"
)

func TestAdminResponsesAreCounted(t *testing.T) {
	f := serveSource(t, &fakeSource{}, timing{})
	f.get("/metrics")
	f.get("/secret-1")
	f.get("/secret-2")
	f.do("POST", "/livez")
	f.raw("GET /livez HTTP/1.0\r\nOrigin: https://foreign.example\r\n\r\n")
	got := f.get("/metrics").body
	for _, want := range []string{
		`{route="/metrics",status="200",surface="admin"} 1`,
		`{route="other",status="404",surface="admin"} 2`,
		`{route="/livez",status="405",surface="admin"} 1`,
		`{route="/livez",status="403",surface="admin"} 1`,
	} {
		if !strings.Contains(got, "sluice_http_responses_total"+want+"\n") {
			t.Errorf("no series %s", want)
		}
	}
	if n := strings.Count(got, `surface="admin"`); n != 4 {
		t.Errorf("%d series, want 4", n)
	}
}
