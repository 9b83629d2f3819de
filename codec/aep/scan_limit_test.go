//go:build unix

package aep

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// TestScanTooLong: offsets stay in 32 bits. The text is never touched, so it
// is mapped without memory behind it.
func TestScanTooLong(t *testing.T) {
	text, err := syscall.Mmap(-1, 0, rawjson.MaxTextBytes+1, syscall.PROT_READ,
		syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		t.Skipf("no address space: %v", err)
	}
	defer func() {
		if err := syscall.Munmap(text); err != nil {
			t.Error(err)
		}
	}()
	var s Scanner
	var broken *SyntaxError
	if err := s.Scan(text); !errors.As(err, &broken) || !strings.HasPrefix(broken.Reason, "text is longer than ") {
		t.Errorf("got %v", err)
	}
}
