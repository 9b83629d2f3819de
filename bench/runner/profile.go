package runner

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"
)

var notInFileName = regexp.MustCompile(`[^A-Za-z0-9_-]+`)

// Profile begins to record the relay's profiles, if the options ask for them, as NAME.cpu.pprof
// and so on. wait returns when they are written. Step calls it, so only a load that cannot be
// repeated has to.
func (t *Trial) Profile(name string) (wait func()) {
	dir := t.Options.ProfileDir
	if dir == "" || t.Server == nil || t.Server.Admin == "" {
		return func() {}
	}
	file := filepath.Join(dir, notInFileName.ReplaceAllString(name, "-"))
	admin, length := t.Server.Admin, max(t.Options.ProfileLength, time.Second)
	seconds := fmt.Sprint("?seconds=", int(length.Seconds()))
	pages := [][2]string{{"cpu", "profile"}, {"mutex", "mutex"}, {"block", "block"}}
	errs := make([]error, len(pages))
	var all sync.WaitGroup
	for i, page := range pages {
		all.Go(func() { errs[i] = fetchProfile(admin, page[1]+seconds, file+"."+page[0]+".pprof", length) })
	}
	return func() {
		all.Wait()
		err := errors.Join(append(errs, fetchProfile(admin, "heap", file+".heap.pprof", 0))...)
		if err != nil {
			t.run.failed = errors.Join(t.run.failed, fmt.Errorf("profiles of %s: %w", name, err))
		}
	}
}

func fetchProfile(admin, page, file string, length time.Duration) error {
	c := http.Client{Timeout: length + time.Minute}
	resp, err := c.Get("http://" + admin + "/debug/pprof/" + page)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", page, resp.Status)
	}
	profile, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, profile, 0o644))
}
