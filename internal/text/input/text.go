package input

import (
	"bytes"
	"encoding/binary"
	"path/filepath"
	"strings"
	"unicode/utf16"
)

// Text returns the content of a text file without a byte order mark and with LF line ends.
// It decodes UTF-16 that has a byte order mark, which Windows PowerShell writes by default.
// Other bytes are unchanged, so the result need not be valid UTF-8.
func Text(content []byte) string {
	text := string(content)

	switch {
	case len(content)%2 != 0:
	case bytes.HasPrefix(content, []byte{0xff, 0xfe}):
		text = fromUTF16(content, binary.LittleEndian)
	case bytes.HasPrefix(content, []byte{0xfe, 0xff}):
		text = fromUTF16(content, binary.BigEndian)
	}

	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimLeft(text, "\ufeff"))
}

func fromUTF16(content []byte, order binary.ByteOrder) string {
	units := make([]uint16, len(content)/2)
	for i := range units {
		units[i] = order.Uint16(content[2*i:])
	}

	return string(utf16.Decode(units))
}

// Secret returns the cookie or token in a file's content: its [Text] without surrounding white space.
func Secret(content []byte) string { return strings.TrimSpace(Text(content)) }

// ExpandHome replaces a leading "~" path element with home, which a shell does not do in quotes or in --flag=~/x.
// It returns false if path needs a home directory and home is empty.
func ExpandHome(path, home string) (string, bool) {
	if path != "~" && !strings.HasPrefix(path, "~/") {
		return path, true
	}

	return filepath.Join(home, path[1:]), home != ""
}
