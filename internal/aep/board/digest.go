package board

import (
	"regexp"
	"strings"
)

// digestParts match the client's section on digests, and the helpers that it uses.
var digestParts = []string{
	`(?m)^(const encoder = .*;\n)`,
	`(?m)^(const isObject = .*;\n)`,
	`(?m)^(const hex = .*;\n)`,
	`(?ms)^// ---- Digests\n.*?\n(.*?)^// ---- `,
}

// digestModule cuts digest.mjs out of the JavaScript client. The client must stay one
// file, and the board needs only this function, which must not differ from the client's.
// It panics if a part is missing, which any test of the page reveals.
func digestModule(client string) []byte {
	var module strings.Builder
	for _, part := range digestParts {
		match := regexp.MustCompile(part).FindStringSubmatch(client)
		if match == nil {
			panic("board: client.mjs has nothing like " + part)
		}
		module.WriteString(match[1])
	}
	return []byte(module.String())
}
