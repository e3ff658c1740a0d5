package schema

import "fmt"

// Wrap turns a field into a list with one element. A downgrade keeps the first element, or the
// zero value if the list is empty.
func Wrap[T any](field string) Op {
	return conversion(field, OpDoc{Text: fmt.Sprintf("make %s a list of one", field), Loss: LossDown}, alone[T], first[T])
}

// Head is the reverse of [Wrap]: it replaces a list with its first element.
func Head[T any](field string) Op {
	return conversion(field, OpDoc{Text: fmt.Sprintf("keep the first of %s", field), Loss: LossUp}, first[T], alone[T])
}

func alone[T any](v T) ([]T, error) { return []T{v}, nil }

func first[T any](vs []T) (v T, err error) { //nolint:unparam // err is always nil, but conversion requires this signature
	if len(vs) > 0 {
		v = vs[0]
	}

	return v, nil
}
