package board

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/pushtest"
)

func TestAKeptQuestionIsAnnouncedLikeAnyOther(t *testing.T) {
	t.Parallel()
	service := pushtest.Start(t)
	f := fixture.StartWithToken(t, service.Settings(map[string]string{"SLUICE_HISTORY": "8MiB", "SLUICE_DATA": t.TempDir()}))
	post := func(path, body string) {
		t.Helper()
		if r := f.Do(t, "POST", f.Bearing("POST", path, "", body, f.Auth()...)); r.Status != 200 {
			t.Fatalf("%s: %d %s", path, r.Status, r.Body)
		}
	}
	device := service.Subscribe()
	post("/devices", device.Registration(false, false))
	post("/questions", `{"session":"job-7","key":"k","agent":"refunds","taker":"0123456789abcdef0123456789abcdef",
		"capture":"full","attributes":{"sluiceproject":"shop"},"data":{"kind":"input","prompt":"How much?"}}`)
	got := device.Await()
	if len(got) != 1 || got[0].Title != "refunds asks in shop" || !strings.HasPrefix(got[0].Fragment, "#session="+aep.KeptPrefix) {
		t.Errorf("got %+v", got)
	}
}
