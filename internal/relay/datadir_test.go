package relay_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/surface/settings"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"

	"github.com/sluice-relay/sluice/internal/relay"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// unusableDataDirs returns paths at which nothing can be stored.
func unusableDataDirs(t *testing.T) []string {
	t.Helper()
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	if err := errors.Join(
		os.WriteFile(at("file"), nil, 0o600),
		os.Symlink(at("missing/volume"), at("dangling")),
		os.Mkdir(at("read-only"), 0o500),
		os.Mkdir(at("restored"), 0o700),
		os.WriteFile(at("restored/"+syncstore.FileName), nil, 0o400),
	); err != nil {
		t.Fatal(err)
	}
	paths := []string{at("file"), at("file/below"), at("dangling"), at("dangling") + "/", at("dangling/below")}
	if os.Geteuid() != 0 { // modes do not hold for root
		paths = append(paths, at("read-only"), at("read-only/below"), at("restored"))
	}
	return paths
}

// Covers R924.
func TestUnusableDataDirStopsTheStartIfAStoreIsAskedFor(t *testing.T) {
	for _, path := range unusableDataDirs(t) {
		for _, env := range []map[string]string{
			{"SLUICE_SURFACES": "aep,sync", "SLUICE_DATA": path},
			{"SLUICE_SURFACES": "", "SLUICE_HISTORY": "64MiB", "SLUICE_DATA": path},
		} {
			if env["SLUICE_HISTORY"] != "" && filepath.Base(path) == "restored" {
				continue // only the file of sync is read-only
			}
			r, err := relay.New(fixture.Config(t, env), slog.New(slog.DiscardHandler), "test")
			if wrong, ok := errors.AsType[*settings.VariableError](err); !ok || wrong.Env != settings.EnvData {
				t.Errorf("%v: %v, want an error of SLUICE_DATA", env, err)
			}
			if err == nil {
				_ = errors.Join(r.Start(), r.Shutdown(t.Context()))
			}
		}
		fixture.Start(t, map[string]string{"SLUICE_SURFACES": "aep", "SLUICE_DATA": path}) // stores nothing
	}
}

// Covers R924.
func TestUnusableDataDirOtherwiseOnlyWarns(t *testing.T) {
	for _, path := range unusableDataDirs(t) {
		cfg := fixture.Config(t, map[string]string{"SLUICE_SURFACES": "", "SLUICE_DATA": path})
		r := fixture.Run(t, cfg)
		if !strings.Contains(r.Log.String(), `level=WARN msg="the data directory is not usable`) {
			t.Errorf("%s: no warning in\n%s", path, r.Log.String())
		}
		if got := r.Push(t, "/v1/events"); got == 200 {
			t.Errorf("%s: a push succeeded", path)
		}
		r.AwaitProbe(t, "GET", "/readyz", 200, "ready\n")
	}
}

func TestDataDirCheckLeavesNothingBehind(t *testing.T) {
	dir := t.TempDir()
	for _, path := range []string{dir, filepath.Join(dir, "not", "yet")} {
		fixture.Start(t, map[string]string{"SLUICE_SURFACES": "", "SLUICE_DATA": path})
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("%s: found %v, %v", path, left, err)
		}
	}
}

// Covers R17.
func TestUnwritableStoreFailsReadiness(t *testing.T) {
	t.Parallel()
	data := filepath.Join(t.TempDir(), "data")
	r := fixture.Run(t, fixture.Config(t, map[string]string{"SLUICE_SURFACES": "sync", "SLUICE_DATA": data}))
	if err := os.WriteFile(data, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := r.Push(t, "/v1/events"); got == 200 {
		t.Fatal("a push succeeded")
	}
	r.AwaitProbe(t, "GET", "/readyz", 503, "sync: the store cannot be written\n") // without the path
	home := r.Do(t, "GET", r.Request("GET", "/about"))
	fixture.WantStatusText(t, "home page", home, 200, `class="unready"><strong>The relay is running but not ready: `)
	if strings.Contains(string(home.Body), data) {
		t.Error("the home page shows the data directory")
	}
	if err := os.Remove(data); err != nil {
		t.Fatal(err)
	}
	r.AwaitProbe(t, "GET", "/readyz", 200, "ready\n")
}
