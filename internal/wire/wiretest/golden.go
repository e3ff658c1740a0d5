// Package wiretest provides helpers for tests of wire formats.
//
// It guarantees that a golden file, once it exists, is never written again. It
// does not promise that every format has one.
package wiretest

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/segue-cluster/segue/internal/wire"
)

// TB is the part of [testing.TB] that this package needs.
type TB interface {
	Helper()
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// lineBytes is the number of bytes on a line of a golden file.
const lineBytes = 32

// Golden compares got with testdata/golden/<name>.hex of the package under
// test, which holds hexadecimal digits and white space. A difference is a
// break of the wire format: it is an error that shows both.
//
// A file that does not exist is an error too, unless the environment has
// UPDATE_GOLDEN=1: then it is written. A file that exists is never changed: a
// new version of a message gets a new name.
func Golden(t TB, name string, got []byte) {
	t.Helper()

	path := goldenPath(name)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) && os.Getenv("UPDATE_GOLDEN") == "1" {
		create(t, path, got)

		return
	}

	if want, ok := read(t, name); ok && string(got) != string(want) {
		t.Errorf("Golden(%s): the bytes differ from %s, which released versions read and write\ngot:\n%s\nwant:\n%s",
			name, path, lines(got), lines(want))
	}
}

// Read returns the bytes of a golden file, for a format that is still read but no longer written.
func Read(t TB, name string) []byte {
	t.Helper()

	b, _ := read(t, name)

	return b
}

func goldenPath(name string) string { return filepath.Join("testdata", "golden", name+".hex") }

func read(t TB, name string) (_ []byte, ok bool) {
	t.Helper()

	text, err := os.ReadFile(goldenPath(name))
	if err != nil {
		t.Fatalf("Golden(%s): %v; UPDATE_GOLDEN=1 writes files that do not exist", name, err)

		return nil, false
	}

	b, err := hex.DecodeString(strings.Join(strings.Fields(string(text)), ""))
	if err != nil {
		t.Fatalf("Golden(%s): %s: %v", name, goldenPath(name), err)
	}

	return b, err == nil
}

// Message is [Golden] for the encoding of the value that message points to. It also checks that decoding restores
// the value.
func Message(t TB, name string, message any) {
	t.Helper()

	b, err := wire.Marshal(message)
	if err != nil {
		t.Fatalf("Message(%s): %v", name, err)

		return
	}

	Golden(t, name, b)

	decoded := reflect.New(reflect.TypeOf(message).Elem()).Interface()
	if err := wire.Unmarshal(b, decoded, wire.Limits{}); err != nil {
		t.Errorf("Message(%s): %v", name, err)
	} else if !reflect.DeepEqual(message, decoded) {
		t.Errorf("Message(%s) is not read as it was written\ngot:\n%+v\nwant:\n%+v", name, decoded, message)
	}
}

func create(t TB, path string, got []byte) {
	t.Helper()

	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		t.Fatalf("Golden: %v", err)

		return
	}

	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644) //nolint:gosec // world-readable, like any checked-in file
	if err != nil {
		t.Fatalf("Golden: %v", err)

		return
	}

	_, err = f.WriteString(lines(got))
	err = errors.Join(err, f.Close())
	if err != nil {
		t.Fatalf("Golden: %v", err)
	}
}

// lines formats b as hexadecimal lines.
func lines(b []byte) string {
	var s strings.Builder

	for len(b) > 0 {
		n := min(len(b), lineBytes)
		s.WriteString(hex.EncodeToString(b[:n]))
		s.WriteByte('\n')
		b = b[n:]
	}

	return s.String()
}
