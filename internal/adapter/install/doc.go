// Package install adds the adapter's hooks to a tool's settings file and
// removes them again.
//
// [Locate] finds the file. [Target.Install] and [Target.Uninstall] plan a
// [Change], and nothing is written before [Change.Apply].
//
// The file is edited as text, so comments, order, indentation and line endings
// survive. Our entries are recognised by their content: a command that only
// runs "adapter hook TOOL", perhaps after testing for the program and clearing
// GODEBUG, or a URL that ends in "?via=sluice", as earlier
// versions wrote. They are appended, and later updated in place, so other hooks
// keep their positions. All new entries are commands, which hold no key.
//
// [Telemetry] points a tool's OpenTelemetry log records at the adapter, unless the
// user or an administrator has configured them. Its URL also ends in "?via=sluice".
// These settings hold a key that permits only exports.
//
// [Target.Check] compares the hooks in force with an intent, which each
// installation records in the adapter's state directory, and looks for the
// tool's settings that turn hooks off.
//
// Removing an entry is the inverse of adding it. The file cannot tell whether
// it, its directory or an empty "hooks" object existed before, so a memo in
// the adapter's state directory records that. The memo holds no settings,
// which may include secrets. Without it, uninstalling still removes all entries.
package install
