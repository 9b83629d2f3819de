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
// The oldest browsers in docs/board.md follow from the newest features in use: subgrid
// (Chrome), :has (Firefox) and the unit lh (Safari). Styles of scroll bars and of
// selection, which older ones ignore, do not count.
//
// Client text reaches a document only as text nodes. [Policy] enforces this with
// Trusted Types, and allows nothing inline or foreign.
//
// Thread rule: a Page is immutable; any goroutine may use it.
package webkit
