// Package released gives tests the source and the program of a released commit,
// so that they can check upgrades and mixed versions against the real thing.
//
// It reads the commits from the git repository around the working directory, and
// never fetches one. Programs are kept in bench/out/released until "make clean".
// "make test" leaves their tests to "make test-more".
//
// Thread rule: any goroutine that may use its testing.TB. Several test binaries
// may ask for the same program at once: one builds it, and the others wait.
package released
