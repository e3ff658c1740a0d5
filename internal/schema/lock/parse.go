package lock

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/stateprobe"
	"github.com/segue-cluster/segue/internal/text/input"
)

// maxVersion limits version numbers. Versions are consecutive, so no real history reaches it.
const maxVersion = 1 << 20

// Parse parses a lock. It rejects manual edits where it can detect them.
func Parse(text string) (*File, error) {
	p := parser{lines: strings.Split(input.Text([]byte(text)), "\n")}

	for p.next < len(p.lines) {
		line := strings.TrimSpace(p.lines[p.next])
		p.next++

		if rest, ok := strings.CutPrefix(line, stateprobe.HandlerLine); ok {
			p.file.parseHandler(rest)
		}

		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}

		word, rest, _ := strings.Cut(line, " ")
		if err := p.line(word, rest); err != nil {
			return nil, fmt.Errorf("line %d: %w", p.next, err)
		}
	}

	if !p.begun {
		return nil, fmt.Errorf("not a lock file: want the header %s", magic)
	}

	for i := range p.file.Kinds {
		if err := p.file.Kinds[i].validate(); err != nil {
			return nil, fmt.Errorf("kind %s: %w", p.file.Kinds[i].Name, err)
		}
	}

	return &p.file, nil
}

// validate makes the checks that span several lines: no version is missing, and each shape matches its
// fingerprint.
func (k *Kind) validate() error {
	if len(k.Versions) == 0 || (!k.gone() && (k.Oldest > k.Head || k.at(k.Oldest) == nil || k.at(k.Head) == nil)) {
		return errors.New("versions are missing: restore the file")
	}

	for i := range k.Versions {
		if v := &k.Versions[i]; v.Shape.Fingerprint() != v.stated {
			return fmt.Errorf("the shape of version %d was edited: restore the file", v.Version)
		}
	}

	return nil
}

// A parser reads a lock line by line.
type parser struct {
	lines []string
	next  int
	begun bool
	file  File
}

var errOrder = errors.New("line is out of order")

// line parses one line, and any continuation lines of a shape.
func (p *parser) line(word, rest string) error {
	if !p.begun {
		p.begun = word == magic
		if !p.begun {
			return fmt.Errorf("%.64q: want %s: not a lock file, or written by a newer version of Segue", word, magic)
		}

		return nil
	}

	if word == "kind" {
		return p.kind(rest)
	}

	if len(p.file.Kinds) == 0 {
		return errOrder
	}

	k := &p.file.Kinds[len(p.file.Kinds)-1]
	if word == "version" {
		return k.parseVersion(rest)
	}

	if len(k.Versions) == 0 {
		return errOrder
	}

	v := &k.Versions[len(k.Versions)-1]

	switch word {
	case "note":
		note, err := strconv.Unquote(rest)
		v.Step.Note = note

		return unquoted(err)
	case "exit":
		v.Exit = schema.Verdict(rest)
		if v.Exit != schema.VerdictOneWay && v.Exit != schema.VerdictRestart {
			return fmt.Errorf("want %s or %s", schema.VerdictOneWay, schema.VerdictRestart)
		}

		return nil
	case "op":
		return v.parseOp(rest)
	case "is", "+", "-":
		return p.change(v, word, rest)
	case "fixture":
		return v.parseFixture(rest)
	}

	return fmt.Errorf("unknown keyword %.64q", word)
}

func unquoted(err error) error {
	if err != nil {
		return errors.New("want a quoted string")
	}

	return nil
}

func (p *parser) kind(rest string) error {
	k := Kind{}
	if name, ok := strings.CutSuffix(rest, " gone"); ok {
		k.Name = name
	} else if _, err := fmt.Sscanf(rest, "%s reads %d to %d", &k.Name, &k.Oldest, &k.Head); err != nil || k.Head == 0 {
		return errors.New(`want "kind NAME reads FROM to TO" or "kind NAME gone"`)
	}

	if n := len(p.file.Kinds); n > 0 && p.file.Kinds[n-1].Name >= k.Name {
		return errOrder
	}

	p.file.Kinds = append(p.file.Kinds, k)

	return nil
}

func (k *Kind) parseVersion(rest string) error {
	var v Version

	var stated string
	_, err := fmt.Sscanf(rest, "%d since %s shape %s", &v.Version, &v.Since, &stated)
	if err != nil || v.Version == 0 || v.Version > maxVersion {
		return errors.New(`want "version N since RELEASE shape FINGERPRINT"`)
	}

	v.stated, err = schema.ParseFingerprint(stated)
	if err != nil {
		return err
	}

	v.Shape = schema.Fields{}.Shape()

	if n := len(k.Versions); n > 0 {
		if before := k.Versions[n-1].Shape; isStruct(before) {
			v.Shape = before
		}

		v.Step.From, v.Step.To = v.Version-1, v.Version

		if k.Versions[n-1].Version != v.Step.From {
			return errOrder
		}
	}

	k.Versions = append(k.Versions, v)

	return nil
}

func (v *Version) parseOp(rest string) error {
	quoted, err := strconv.QuotedPrefix(rest)
	if err != nil {
		return unquoted(err)
	}

	loss, ok := lossOf(strings.TrimPrefix(rest[len(quoted):], " "))
	if !ok {
		return errors.New("want the op's loss annotation")
	}

	text, err := strconv.Unquote(quoted)
	v.Step.Ops = append(v.Step.Ops, schema.OpDoc{Text: text, Loss: loss})

	return unquoted(err)
}

func (v *Version) parseFixture(rest string) error {
	sum, name, _ := strings.Cut(rest, " ")

	b, err := hex.DecodeString(sum)
	if err != nil || len(b) != sha256.Size || name == "" {
		return errors.New("want a fixture's SHA-256 and name")
	}

	v.Fixtures = append(v.Fixtures, Fixture{Name: name, Sum: [sha256.Size]byte(b)})

	return nil
}

// change parses one entry and applies it to the shape of v: "+" adds or replaces a field, "-" removes a field, and
// "is" gives the whole shape.
func (p *parser) change(v *Version, how, rest string) error {
	text := gather("", rest)
	for open(text) && p.next < len(p.lines) {
		text = gather(text, strings.TrimSpace(p.lines[p.next]))
		p.next++
	}

	if how != "is" {
		text = "{" + text + "}"
	}

	s, err := schema.ParseShape(text)
	if err != nil || how == "is" {
		v.Shape = s

		return err
	}

	fields, ok := v.Shape.Fields()
	if !ok {
		return errors.New("a field is added or removed, but the version's shape is not a struct")
	}

	changed, _ := s.Fields()

	for name, f := range changed {
		delete(fields, name)
		if how == "+" {
			fields[name] = f
		}
	}

	v.Shape = fields.Shape()

	return nil
}

func isStruct(s schema.Shape) bool {
	_, ok := s.Fields()

	return ok
}
