package client

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// Covers R3323.
func TestWhichRefusalsAreOutlasted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(r *Relay, status int, body string, atFirst, later bool) {
			t.Helper()
			err := AnswerError(&http.Response{StatusCode: status}, []byte(body), nil)
			var tolerance Tolerance
			if tolerance.Outlasts(r, err) {
				t.Errorf("%v: outlasted before anything has worked", err)
			}
			for range 2 {
				tolerance.Served()
				for _, want := range []bool{atFirst, later} {
					if tolerance.Outlasts(r, err) != want {
						t.Errorf("%v: want outlasted: %t", err, want)
					}
					time.Sleep(rotationTime)
				}
			}
		}
		const unauthorized = `{"error":"unauthorized","detail":"no"}`
		fixed, rotating := new(Relay), new(Relay).WithTokenFile("token")
		f(fixed, 401, unauthorized, false, false)
		f(rotating, 401, unauthorized, true, false)
		f(rotating, 403, unauthorized, false, false)
		f(fixed, 400, "invalid filter", false, false)
		f(fixed, 401, "<html>Sign in", true, true)
		for _, status := range []int{200, 302, 403, 404} {
			f(fixed, status, "maintenance", true, true)
		}
	})
}
