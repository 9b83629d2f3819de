// Package outside gives tests the data that is not in the repository: AEP's
// schemas and fixtures, vectors and recorded exports. It lies in a directory
// "shared" beside the checkout. The package imports only the standard library,
// so the tests of any package may use it.
//
// sets.txt lists the files and directories that tests may ask for. A test skips
// if its set is missing, and "make test" ends by naming the missing sets. A set
// that is there must be whole, so a file that it lacks fails the test.
//
// Thread rule: call its functions from a test, not during initialisation. The
// test cache only notices variables that are read while tests run.
package outside
