package auth

import (
	"log/slog"
	"sync"

	"github.com/sluice-relay/sluice/internal/auth/signed"
)

// emptyFilters warns once of each issuer that signs the filter {} (R612). That
// is usually a mistake: JavaScript encodes { chatuser: undefined } so. The
// access file's issuers bound its size. The zero value is ready.
type emptyFilters struct {
	isLogged sync.Map // from an issuer's name to a bool
}

// note takes the grant of an accepted signed token.
func (e *emptyFilters) note(g *Grant) {
	if g.token.Filter != "" && g.Filter == nil {
		e.isLogged.LoadOrStore(g.token.Issuer, false)
	}
}

// warn logs the newly noted issuers, and forgets those that are not current.
func (e *emptyFilters) warn(log *slog.Logger, current signed.Issuers) {
	for issuer := range e.isLogged.Range {
		if e.isLogged.CompareAndSwap(issuer, false, true) {
			log.Warn("accepted a signed token with the filter {}, which matches every event of its fleet; "+
				"check the signing code for an undefined value, or omit the claim", "issuer", issuer)
		}
		if current[issuer.(string)] == nil {
			e.isLogged.Delete(issuer)
		}
	}
}
