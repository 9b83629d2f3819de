package synccrypt

import (
	"errors"

	"github.com/sluice-relay/sluice/codec/internal/canon"
)

// Sentinel errors. Returned errors wrap these and never quote the offending
// input.
var (
	// ErrCredential is wrapped by every *CredentialError (D5).
	ErrCredential = errors.New("credential refused")
	// ErrClock: a clock is malformed, out of range or exhausted (D12).
	ErrClock = errors.New("invalid clock")
	// ErrJSON: the text has no canonical form (D10).
	ErrJSON = canon.ErrJSON
	// ErrPayload: a payload is malformed (D14) or does not match its envelope
	// (D12, D13).
	ErrPayload = errors.New("invalid payload")
	// ErrUnknown: the data is authentic but in a newer format (D32).
	ErrUnknown = errors.New("format of a later version")
	// ErrEnvelope: an envelope is malformed (D10).
	ErrEnvelope = errors.New("invalid envelope")
	// ErrOtherOwner: an envelope of another owner, which was not decrypted (D11).
	ErrOtherOwner = errors.New("envelope of another owner")
	// ErrTag: a ciphertext, its nonce or its header was changed, or another key
	// made it (D11).
	ErrTag = errors.New("authentication failed")
	// ErrHeader: the device id or time to seal is invalid.
	ErrHeader = errors.New("invalid header")
	// ErrTooLarge: the envelope would exceed MaxEnvelopeBytes.
	ErrTooLarge = errors.New("envelope too large")
	// ErrChunk: a chunk's size, index or blob id is out of bounds (D50).
	ErrChunk = errors.New("invalid chunk")
	// ErrManifest: a manifest is malformed or inconsistent (D51).
	ErrManifest = errors.New("invalid manifest")
)
