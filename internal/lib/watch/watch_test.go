package watch

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Covers R920.
func TestPairIsLoadedTogetherOnceItHasSettled(t *testing.T) {
	var logged strings.Builder
	w := &Watcher{Log: slog.New(slog.NewTextHandler(&logged, nil))}
	paths := []string{filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")}
	write := func(i int, text string) {
		if err := os.WriteFile(paths[i], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	inForce := ""
	pair := Files{Kind: "pair", Paths: paths, Load: func(texts [][]byte, _ Cause) ([]any, error) {
		if !bytes.Equal(texts[0], texts[1]) {
			return nil, errors.New("mismatch")
		}
		inForce = string(texts[0])
		return []any{"version", inForce}, nil
	}}
	want := func(version string, failing bool, line string) {
		t.Helper()
		for range 4 {
			w.Poll()
		}
		got := logged.String()
		logged.Reset()
		if inForce != version || w.Failing()["pair"] != failing || !strings.Contains(got, line) || strings.Count(got, "\n") != min(len(line), 1) {
			t.Errorf("in force %q, failing %v, log %q; want %q, %v, %q", inForce, w.Failing(), got, version, failing, line)
		}
	}
	write(0, "1")
	if err := w.Add(pair); !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), paths[1]) || len(w.Failing()) > 0 {
		t.Fatalf("without the key: %v, watching %v", err, w.Failing())
	}
	write(1, "1")
	if err := w.Add(pair); err != nil {
		t.Fatal(err)
	}
	want("1", false, "")
	write(0, "2")
	want("1", true, `keeping the previous pair" error=mismatch`)
	write(1, "2")
	if w.Poll() {
		t.Error("loaded files that may still be changing")
	}
	want("2", false, `msg=reloaded version=2 kind=pair cause="file changed"`)
	if err := os.Remove(paths[0]); err != nil {
		t.Fatal(err)
	}
	want("2", true, "no such file")
	w.Reload()
	want("2", true, "cause=SIGHUP")
	write(0, "2")
	want("2", false, "msg=reloaded")
	write(0, "3")
	write(1, "3")
	if !w.Reload() || inForce != "3" {
		t.Error("Reload waited for the files to settle")
	}
	want("3", false, "cause=SIGHUP")
}
