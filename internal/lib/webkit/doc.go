// Package webkit holds what the board and the operator's page share: colours,
// type and buttons (base.css), the modules that format values, update the
// document, send requests and read a pasted token, the icon, and the content
// security policy.
//
// [Load] puts the shared files beside a page's own, so a module imports
// "./dom.mjs" although that file lives here. The type check finds it through
// rootDirs in .ci/js/tsconfig.json, and a test in Node through [Page.Write].
//
// The scripts are plain modules with JSDoc types, so the browser runs the files
// as committed and a build needs only Go. "make check-js" checks the types.
//
// A [Site] serves a page in few round trips. The document is revalidated on each load,
// and names every other file under one hash of them all. A browser keeps those for good,
// and can never mix two versions. The document also preloads each module, so that none
// waits for the one that imports it. A node has only its own version's files, so
// assets/load.js reloads a page whose requests have reached another.
//
// The pages use only what the oldest browsers in docs/board.md have. The newest such
// features are :has (Firefox) and the unit lh (Safari). Styles of scroll bars, which
// older ones ignore, do not count.
//
// Client text reaches a document only as text nodes. [Policy] enforces this with
// Trusted Types, and allows nothing inline or foreign.
//
// Thread rule: a Page, a Site and a Resource are immutable; any goroutine may use them.
package webkit
