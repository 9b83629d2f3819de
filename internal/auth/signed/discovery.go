package signed

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// discoveryPath follows the issuer's address (OpenID Connect Discovery 1.0,
// section 4).
const discoveryPath = "/.well-known/openid-configuration"

// discover returns the address of an issuer's key set (R910).
func (s *source) discover(ctx context.Context) (string, error) {
	text, err := s.download(ctx, strings.TrimSuffix(s.location, "/")+discoveryPath)
	if err != nil {
		return "", err
	}
	return parseDiscovery(text, s.location)
}

func parseDiscovery(text []byte, issuer string) (string, error) {
	var document struct {
		Issuer string `json:"issuer"`
		Keys   string `json:"jwks_uri"`
	}
	if json.Unmarshal(text, &document) != nil || document.Keys == "" {
		return "", errors.New("not a JSON document with a jwks_uri")
	}
	if document.Issuer != issuer { // section 4.3
		return "", fmt.Errorf("the document is for the issuer %.200q; the access file must have exactly that name", document.Issuer)
	}
	keys, err := url.Parse(document.Keys)
	needsTLS := !strings.HasPrefix(strings.ToLower(issuer), "http:")
	if err != nil || checkAddress(keys) != nil || (needsTLS && keys.Scheme != "https") {
		return "", errors.New("the jwks_uri must start with https://")
	}
	return document.Keys, nil
}
