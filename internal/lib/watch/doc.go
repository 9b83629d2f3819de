// Package watch keeps files of secrets in force while they are replaced (R604).
//
// A [Watcher] compares the files' contents at each poll. Unlike notifications,
// that also detects renames and swapped symbolic links, on any file system. New
// contents are loaded once two polls in a row have found them, so that a file
// is rarely caught in the middle of a write. Contents that fail to load are
// logged once and tried again at each poll, because the cause can be another
// file that arrives later. Meanwhile [Watcher.Failing] reports them.
//
// The package knows no file format and starts no goroutine. It reads files, so
// loops must not call it.
package watch
