package fleetload

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/auth/signed"
)

// issuer signs a token for each user, as an application does.
type issuer struct{ signer *signed.Signer }

// writeAccess makes the signer, and an access file that trusts it.
func (i *issuer) writeAccess(path string) error {
	private, public, err := signed.GenerateKey()
	if err != nil {
		return err
	}
	i.signer, err = signed.NewSigner(private)
	return errors.Join(err, os.WriteFile(path+".pub", public, 0o600),
		os.WriteFile(path, fmt.Appendf(nil, "[[issuer]]\nkeys = %q\n", path+".pub"), 0o600))
}

func (i *issuer) sign(user, right, filter string) (string, error) {
	return i.signer.Sign(signed.Claims{
		Subject: user, Fleet: auth.DefaultFleet, May: []string{right}, Filter: filter, Expires: time.Now().Add(24 * time.Hour),
	})
}
