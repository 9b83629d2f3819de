// Package profiles holds named tuning presets: default settings for a kind of
// machine.
//
// A preset is a file NAME.env in this directory, embedded in the program and
// selected with --profile NAME or SLUICE_PROFILE. It sets variables of the
// relay, and GOGC and GOMEMLIMIT. The environment overrides a preset, and flags
// override both. internal/relay/config validates the values, and its tests read every
// preset.
//
// Format, checked line by line:
//
//   - PROFILES-1: a line is empty, a comment that begins with #, or NAME=value.
//     NAME is of A-Z, 0-9 and underscores, and begins with a letter. The value
//     is not empty and is printable ASCII without spaces and quotes.
//   - PROFILES-2: a value has its reason in a comment on the line above it.
//   - PROFILES-3: a variable is set once.
//
// A value belongs in a preset if two real machines need different values and a
// measurement or calculation supports them; otherwise it is a constant in the
// code. Presets hold no addresses, names, client limits or secrets, which
// depend on the site.
//
// It never reads a file or the environment. Thread rule: no mutable state;
// every function may be called from any goroutine.
package profiles
