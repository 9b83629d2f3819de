package js

import _ "embed" // for the module

//go:embed client.mjs
var module string

// Module returns the text of client.mjs. Serve it as text/javascript.
func Module() string { return module }
