//go:build !linux || !amd64

package age

import "testing"

func TestAgedRelayIsLikeARestartedOne(t *testing.T) {
	t.Skip("a relay's clock can be advanced only on linux/amd64")
}
