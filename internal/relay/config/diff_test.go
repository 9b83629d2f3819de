package config

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/aymanbagabas/go-udiff"
)

// wantLines prints only the lines that differ, and what to do about them.
func wantLines(t *testing.T, got, want, remedy string) {
	t.Helper()
	if got != want {
		t.Errorf("%s\n%s", remedy, differing(got, want))
	}
}

func differing(got, want string) string {
	diff, _ := udiff.ToUnified("want", "got", want, udiff.Lines(want, got), 0) // the edits fit
	return diff
}

// wantValues is wantLines for the fields of two configurations.
func wantValues(t *testing.T, got, want flat, remedy string) {
	t.Helper()
	got = got.values()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s\n%s", remedy, differing(fieldLines("", reflect.ValueOf(got)), fieldLines("", reflect.ValueOf(want))))
	}
}

// fieldLines has a line for each field of a struct, and of the structs in it.
func fieldLines(path string, v reflect.Value) string {
	if v.Kind() != reflect.Struct {
		return fmt.Sprintf("%s = %#v\n", strings.TrimPrefix(path, "."), v)
	}
	var lines strings.Builder
	for field, value := range v.Fields() {
		lines.WriteString(fieldLines(path+"."+field.Name, value))
	}
	return lines.String()
}
