// Package pushtest is a Web Push service on loopback, and the browsers behind it. It
// checks and decrypts each message with code of its own. Only tests import it.
package pushtest
