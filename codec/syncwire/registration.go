package syncwire

import "strings"

// RegistrationPrefix precedes the registration token, which is the last segment
// of a base URL (S54).
const RegistrationPrefix = "/register/"

// The response to GET /health has this header and value if anyone may register
// only because the operator has not chosen otherwise (R1342).
const (
	RegistrationHeader = "Sluice-Registration"
	RegistrationUnset  = "unset"
)

// MaskedToken replaces a registration token in logs and messages.
const MaskedToken = "***"

// MaskRegistration hides the registration token in a path or URL.
func MaskRegistration(address string) string {
	segments := strings.Split(address, "/")
	for i := len(segments) - 1; i > 1; i-- {
		if segments[i] != "" && "/"+segments[i-1]+"/" == RegistrationPrefix {
			segments[i] = MaskedToken
		}
	}
	return strings.Join(segments, "/")
}
