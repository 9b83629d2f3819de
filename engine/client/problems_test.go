package client

import (
	"errors"
	"testing"
	"testing/synctest"
)

func TestACallbackMayBlockAndPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := make(chan error)
		p := &problems{callback: func(err error) {
			got <- err
			panic("out of order")
		}}
		p.report(errSilent)
		p.report(errJump)
		p.finish()
		if first, second := <-got, <-got; !errors.Is(first, errSilent) || !errors.Is(second, errJump) {
			t.Errorf("the callback gets %v and %v", first, second)
		}
	})
}
