package devicefaults

import (
	"errors"
	"flag"
	"os"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

var seedFlag = testrelay.SeedFlag("devicefaults.seed")

// patience is how long a test waits for what must come. It is only used up when
// a test fails.
const patience = 60 * time.Second

func TestMain(m *testing.M) {
	testrelay.Main()
	workerMain()
	flag.Parse()
	os.Exit(relaytest.RunLeakFree(m, "internal/sync/device."))
}

// must fails the test on an error.
func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// mustBe wants an error that is another.
func mustBe(t testing.TB, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}
