package fastutf8

import "github.com/bytedance/sonic/utf8"

func validPiece(b []byte) bool { return utf8.Validate(b) }
