package lock

import (
	"errors"
	"fmt"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
)

// freeze is the command that keeps a lock up to date.
const freeze = `"segue state freeze"`

// Check reports every schema that differs from the lock: those that changed without a new
// version, with the missing op, and those that were never frozen. A program that embeds its
// lock runs this before it joins a cluster, to verify that its versions match those of other
// releases. The release argument is the program's own.
func (f *File) Check(release string, schemas ...schema.Schema) error {
	var errs []error

	for _, s := range schemas {
		k := f.kind(s.Name())
		if k == nil {
			errs = append(errs, fmt.Errorf("kind %q is not in %s: run %s", s.Name(), Name, freeze))

			continue
		}

		errs = append(errs, k.check(release, schema.History(s)))
	}

	return errors.Join(errs...)
}

func (k *Kind) check(release string, history []schema.Revision) error {
	if err := k.compare(release, history); err != nil {
		return err
	}

	for _, r := range history {
		if k.at(r.Version) == nil {
			return fmt.Errorf("kind %q: version %d is not in %s: run %s", k.Name, r.Version, Name, freeze)
		}
	}

	return nil
}

// compare returns an error for the latest version that differs from its frozen shape. It omits earlier versions:
// their shapes are derived from the later ones, so they would repeat the same difference.
func (k *Kind) compare(release string, history []schema.Revision) error {
	head := history[len(history)-1].Version

	if n := len(k.Versions); n > 0 && k.Versions[n-1].Version > head {
		last := &k.Versions[n-1]

		return fmt.Errorf("kind %q is at version %d, but release %s froze version %d: versions cannot decrease%s",
			k.Name, head, last.Since, last.Version, last.refreezeHint(release))
	}

	for i := range history {
		r := &history[len(history)-1-i]
		if v := k.at(r.Version); v != nil {
			if err := schema.Undeclared(v.Shape, r.Shape); err != nil {
				return fmt.Errorf("%s:\n  %s%s",
					v.advice(k.Name, head), strings.ReplaceAll(err.Error(), "\n", "\n  "), v.refreezeHint(release))
			}
		}
	}

	return nil
}

// advice returns the error text and remedy for a shape that differs from the frozen version v.
func (v *Version) advice(kind string, head schema.Version) string {
	if v.Version == head {
		step := fmt.Sprintf(`schema.Lens(%d, "what changes", ...)`, head)
		remedy := fmt.Sprintf("raise its version to %d and add the step %s", head+1, step)

		switch option := stepOption(kind); {
		case option == "":
		case head == 1:
			remedy = fmt.Sprintf("give its handler the option node.%s(%s)", option, step)
		default:
			remedy = fmt.Sprintf("extend its handler's option node.%s by %s", option, step)
		}

		return fmt.Sprintf(`kind %q has changed but is still version %d, which release %s froze: %s with these ops, `+
			`or run "segue state freeze --write"`, kind, head, v.Since, remedy)
	}

	return fmt.Sprintf("kind %q: its steps imply a different version %d than release %s froze: check schema.Lens(%[2]d, ...) and "+
		"later steps for a missing or extra op, or declare the type of version %[2]d with schema.Was[T](%[2]d)", kind, v.Version, v.Since)
}

// stepOption returns the name of the option of package node that declares the steps of a message or reply schema.
// It returns "" for a state or a seguemap value, whose steps are declared in their own definitions.
func stepOption(name string) string {
	switch parts := strings.Split(name, "."); {
	case len(parts) == 3 && parts[2] == "reply":
		return "ReplySteps"
	case len(parts) == 2 && parts[1] != "value":
		return "MessageSteps"
	}

	return ""
}

// refreezeHint returns a hint to freeze again if the current release froze v, and "" otherwise.
func (v *Version) refreezeHint(release string) string {
	if v.Since != release {
		return ""
	}

	return fmt.Sprintf("\nor run %s if release %s has not shipped yet", freeze, release)
}
