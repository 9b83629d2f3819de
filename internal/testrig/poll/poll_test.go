package poll

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// recorder is a test that only notes how it fails.
type recorder struct {
	testing.TB
	message string
	ended   bool
}

func (r *recorder) Errorf(format string, args ...any) { r.message = fmt.Sprintf(format, args...) }
func (r *recorder) Fatalf(format string, args ...any) { r.Errorf(format, args...); r.FailNow() }
func (r *recorder) FailNow()                          { r.ended = true; runtime.Goexit() }

func TestWaits(t *testing.T) {
	f := func(wait func(testing.TB, func() bool), message string, ends bool) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			for _, after := range []time.Duration{0, Patience, 2 * Patience} {
				r, start, over := &recorder{TB: t}, time.Now(), make(chan struct{})
				go func() {
					defer close(over)
					wait(r, func() bool { return time.Since(start) >= after })
				}()
				<-over
				fails := after > Patience
				if strings.Contains(r.message, message) != fails || r.ended != (fails && ends) {
					t.Errorf("true after %v: message %q, ended %v", after, r.message, r.ended)
				}
				if late := time.Since(start) - min(after, Patience); late < 0 || late > longestPause {
					t.Errorf("true after %v: the wait ends %v late", after, late)
				}
			}
		})
	}
	f(func(tb testing.TB, done func() bool) { Until(tb, "the bell", done) }, "the bell", true)
	f(func(tb testing.TB, done func() bool) { Check(tb, "the bell", done) }, "the bell", false)
	f(func(tb testing.TB, done func() bool) {
		NoError(tb, func() error {
			if done() {
				return nil
			}
			return errors.New("refused")
		})
	}, "refused", true)
}
