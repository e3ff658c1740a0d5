// Package devlog formats the log of a node under "segue dev".
package devlog

import (
	"io"
	"regexp"
	"strconv"
	"strings"
)

var quotedStack = regexp.MustCompile(` stack=("goroutine (?:[^"\\]|\\.)*")`)

// UnfoldStacks returns a writer for a text log, which prints the stack of a record on indented lines below it.
func UnfoldStacks(w io.Writer) io.Writer { return stackWriter{w} }

type stackWriter struct{ out io.Writer }

// Write writes one complete log record.
func (w stackWriter) Write(record []byte) (int, error) {
	at := quotedStack.FindSubmatchIndex(record)
	if at == nil {
		return w.out.Write(record)
	}

	stack, err := strconv.Unquote(string(record[at[2]:at[3]]))
	if err != nil {
		return w.out.Write(record)
	}

	indented := "\t" + strings.ReplaceAll(strings.TrimSpace(stack), "\n", "\n\t") + "\n"
	_, err = io.WriteString(w.out, string(record[:at[0]])+string(record[at[1]:])+indented)

	return len(record), err
}
