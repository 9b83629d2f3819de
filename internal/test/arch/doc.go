// Package arch checks the structure of the repository. It has tests only
// and is imported by nothing.
//
// It checks:
//
//   - Import arrows: cmd -> internal -> engine, codec. The allowed arrows,
//     the packages with narrower rules and those that may import each
//     third-party library are tables in rules_test.go, which agree with the
//     package map of ARCHITECTURE.md. floors_test.go has the order within
//     internal. A new arrow is a change to the table and to the map.
//   - Suites: nothing outside a suite imports it. Shared code is in internal/testrig.
//   - CI: a step of .ci/steps.mk runs each package's tests.
//   - Python: the modules of the Python client have no import cycle.
//   - Documents: every path that README.md, ARCHITECTURE.md, CHANGELOG.md or
//     a file under docs names exists.
//   - Speed: the README's figures are the medians in bench/baseline.
//   - Contracts: a test cites every rule of docs/protocols. A page defines a rule
//     by starting a list item or table row with its number in bold. "make rules"
//     prints all citations. docs/protocols/README.md says which page has which
//     rules; "make generate" rewrites its table.
//   - Names: no test's name begins with a rule's number, which belongs in a comment.
//   - doc.go: every package has one, with a package comment. Its invariants are
//     named PACKAGE-n, so that they cannot be mistaken for rules.
//   - Plain Go: outside tests and their rigs, no side effect stands before the
//     condition of an if or a switch, && inside || has parentheses, and no
//     statement makes three assignments. plain_test.go has examples.
//
// The graph is read from the source with go/parser, all build tags and test
// files included, so that an import for another operating system counts too.
// The checkers are themselves tested with graphs and code that are wrong on purpose.
//
// Thread rule: tests only; no state.
package arch
