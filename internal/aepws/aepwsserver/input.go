package aepwsserver

import "time"

// inputKind is what happened to a session.
type inputKind uint8

const (
	inNone inputKind = iota

	// From the transport.
	inUpgraded     // 101 is sent: session, tenant, credential, proof
	inPeerClose    // a close frame: closeCode, 0 without one (B42)
	inLost         // the connection is gone without a close frame (B42)
	inMessageFault // fault (B11 to B16)
	inPong         // (B37)
	inTick         // the timer fired

	// From the relay.
	inRegistered    // the answer to actRegister: verdict, session
	inReplaced      // another connection has taken the session over (B44)
	inRevoked       // its token is no longer valid (B7)
	inShutdown      // the relay goes down (B43)
	inInternalFault // the relay failed this connection (B43)

	// From the client.
	inOpen   // session.opened: session, tenant, credential, proof, wrongVersion, heartbeat
	inClosed // session.closed

	inputCount
)

// proof is the result of checking a credential (B7).
type proof uint8

const (
	proofNone proof = iota // no credential was presented
	proofRight
	proofWrong
)

// credential is the identity behind a valid token (see credentialOf), or 0 if
// no token is required. It does not reveal the token.
type credential uint64

// verdict is the directory's answer (B44).
type verdict uint8

const (
	verdictOpened   verdict = iota // the connection holds the session
	verdictReplaced                // it took the session over from another connection
	verdictTaken                   // a connection with another credential holds it
	verdictFull                    // the directory is full
)

// messageFault is a defect in a message or frame that ends the connection.
type messageFault uint8

const (
	faultBinary    messageFault = iota // B11
	faultFragment                      // B12
	faultNotObject                     // B15
	faultUTF8                          // B13
	faultTooBig                        // B14
	faultFrame                         // B16
	faultCount
)

// input is one input to the state machine. Each kind lists the fields that it
// uses. The caller validates session ids (B32) and tenants (B20). The strings
// are retained, so they must not alias borrowed memory.
type input struct {
	kind         inputKind
	proof        proof
	verdict      verdict
	fault        messageFault
	wrongVersion bool // version is there and not "0.1" (B31)
	hasHeartbeat bool
	presumed     bool   // of inPong: none has come, but a transfer may be delaying it
	closeCode    uint16 // as received

	session    string // empty: the client names none
	tenant     string // empty: none
	credential credential
	heartbeat  time.Duration // as requested, not yet clamped (B36)

	// message replaces the general text of inMessageFault, inInternalFault,
	// inRevoked and proofWrong.
	message string
}
