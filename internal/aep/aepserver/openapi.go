package aepserver

import (
	_ "embed" // for the document

	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
)

// openAPI describes the routes. Package e2e/openapi checks a relay against it.
//
//go:embed openapi.json
var openAPI []byte

// describe serves the OpenAPI document, which is the same on every relay (R1350).
func (*Surface) describe(x *serve.Exchange, _ *auth.Grant) {
	respond(x, 200, jsonCORSFields, openAPI)
}
