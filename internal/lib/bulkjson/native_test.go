//go:build amd64 || arm64

package bulkjson

import (
	"runtime"
	"testing"

	"github.com/bytedance/sonic/encoder"
)

// With a release of Go that it does not know, sonic still compiles, but uses
// encoding/json and warns at every start. Its packages ast and utf8, which codec
// uses, have the same build constraint as its encoder.
func TestSonicHasNotFallenBack(t *testing.T) {
	if encoder.EnableFallback {
		t.Errorf("sonic falls back to encoding/json with %s: update it", runtime.Version())
	}
}
