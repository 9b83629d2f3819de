// Package signin signs a browser in to a relay's board. [Choose] picks a token,
// [Browser.Open] hands it to a browser on this machine, and [QR] draws it for a
// phone. The board reads the token from the fragment of its address.
//
// A browser is started with an address, and anyone can read a command line. So
// the address is that of a loopback listener, which redirects once. A private file
// would need no port, but browsers in a Snap or Flatpak sandbox cannot read one,
// and many developers open .html files in an editor.
//
// The codes come from boombuler/barcode, which has no dependencies and is
// maintained. skip2/go-qrcode and rsc.io/qr have had no change for years.
//
// Thread rule: any goroutine; every function blocks until it is done.
//
// Invariants:
//
//   - SIGNIN-1: no token is in a command line, a child's environment, a file or
//     an error.
//   - SIGNIN-2: the listener gives the token to one request at most.
package signin
