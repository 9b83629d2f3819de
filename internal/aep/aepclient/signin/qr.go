package signin

import (
	"errors"
	"fmt"
	"image"
	"image/color"
	"net/netip"
	"strings"

	"github.com/boombuler/barcode/qr"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// quietZone is the light margin that ISO/IEC 18004 asks for, in modules.
const quietZone = 4

// CheckForPhone returns why a phone must not be sent to a relay, or nil (R1145).
func CheckForPhone(r *client.Relay) error {
	host := strings.TrimSuffix(strings.ToLower(r.Base.Hostname()), ".")
	ip, _ := netip.ParseAddr(host)
	switch {
	case r.Local(), auth.Loopback([]byte(host)), strings.HasSuffix(host, ".localhost"), ip.IsUnspecified():
		return fmt.Errorf("a phone cannot reach %s, which is on this machine only: use an https address that it can reach; "+
			"\"sluice up --address\" names that of your own proxy, and \"sluice init\" sets up a relay for a team (docs/team.md)", r)
	case r.Base.Scheme != "https":
		return fmt.Errorf("%s would send the token unencrypted: use the relay's https address", r)
	}
	return nil
}

// QR returns lines that draw the code of the board's address, signed in with token
// unless that is empty. For a terminal, which has look.Width, they are black on
// white in any theme. NO_COLOR is ignored, because not all phones read a negative.
func QR(r *client.Relay, token string, look render.Options) (string, error) {
	if err := CheckForPhone(r); err != nil {
		return "", err
	}
	code, err := qr.Encode(signedIn(Address(r), token), qr.L, qr.Unicode)
	if err != nil {
		return "", errors.New("the token is too long for a QR code")
	}
	box := code.Bounds().Inset(-quietZone)
	var start, end string
	if look.Width > 0 {
		if look.Width < box.Dx() {
			return "", fmt.Errorf("the code needs %d columns and the terminal has %d: widen it", box.Dx(), look.Width)
		}
		start, end = "\x1b[38;5;16;48;5;231m", "\x1b[0m"
	}
	dark := func(x, y int) int {
		if image.Pt(x, y).In(code.Bounds()) && color.GrayModel.Convert(code.At(x, y)) == (color.Gray{}) {
			return 1
		}
		return 0
	}
	var b strings.Builder
	for y := box.Min.Y; y < box.Max.Y; y += 2 { // a character is two modules high
		b.WriteString(start)
		for x := box.Min.X; x < box.Max.X; x++ {
			b.WriteString([]string{" ", "▀", "▄", "█"}[dark(x, y)+2*dark(x, y+1)])
		}
		b.WriteString(end + "\n")
	}
	return b.String(), nil
}
