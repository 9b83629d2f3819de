// Package config turns environment variables into one validated Config.
//
// It owns the names, defaults and bounds of all settings, their parsing, and
// the bind rules that follow from them. One table, [Variables], lists the
// settings of all surfaces for flags, help, printing and docs/settings.md. The
// caller's lookup function puts flags before the environment, and the preset
// named by SLUICE_PROFILE (package profiles) supplies what is still unset.
// Values from all three sources pass the same checks.
//
// It never opens a socket, resolves a name or prints a token: [Secret] masks
// its text in every format (R15). The only file that it reads is the token
// file, in [Config.Tokens], at startup and at each reload. Everything else is
// fixed at startup.
//
// Rules:
//
//   - A set but empty variable counts as unset (R11). So does a Kubernetes
//     service link, such as AEP_PORT=tcp://10.96.12.7:8787.
//   - A variable whose name ends in _TOKEN or _PASSWORD is trimmed. White space
//     alone, or a control character inside, is an error (R11).
//   - A number is plain decimal digits, within its bounds and 63 bits. A time or
//     a size may have a unit (package units). Any invalid value yields a
//     one-line error that names the variable (R11).
//   - Without a token and without AEP_HOST only loopback is bound (R13). A
//     Unix socket counts as loopback: its file mode says who may connect.
//   - Inherited sockets replace AEP_HOST and AEP_PORT in all these rules (R18).
//   - A limit that could never take effect is an error, because the operator
//     relies on it.
//
// Thread rule: Config and Secret are values without mutable state; every
// function may be called from any goroutine.
//
// Specification: the AEP 0.1 relay contract, rules R10, R11, R13, R15, R38,
// R175.
package config
