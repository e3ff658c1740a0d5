package gates

import (
	"cmp"
	"encoding/binary"
	"errors"
	"strings"

	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/text/scrub"
)

// flagNeedsFile marks a gate that was started with credentials from a gate-credentials-file.
const flagNeedsFile = 1

var errMalformed = errors.New("malformed encrypted credentials")

// A sealer encrypts secrets for the nodes of the cluster.
type sealer interface {
	Seal(secret []byte, label string) ([]byte, error)
	Unseal(ciphertext []byte, label string) ([]byte, error)
}

// seal returns the stored form of a URL gate: the URL with a placeholder for each secret, and a ciphertext. The
// plaintext is a byte of flags and then three parts for each secret: the number of URL bytes since the previous
// secret, its length, and its bytes. The masked URL is authenticated as the label of the ciphertext, so the
// secrets cannot be attached to another URL.
func seal(s sealer, target string, needsFile bool) (string, error) {
	plain, at := []byte{0}, 0
	if needsFile {
		plain[0] = flagNeedsFile
	}

	for _, span := range scrub.Secrets(target) {
		plain = binary.AppendUvarint(plain, uint64(span.Start-at))
		plain = binary.AppendUvarint(plain, uint64(span.End-span.Start))
		plain, at = append(plain, target[span.Start:span.End]...), span.End
	}

	masked := scrub.URL(target)
	ciphertext, err := s.Seal(plain, masked)

	return gate.Sealed(masked, ciphertext), err
}

// unseal returns the URL of a gate with its credentials.
func unseal(s sealer, g gate.Gate) (target string, needsFile bool, err error) {
	masked := g.Check()
	if g.Ciphertext() == nil {
		return masked, false, nil
	}

	plain, err := s.Unseal(g.Ciphertext(), masked)
	if err != nil || len(plain) == 0 {
		return "", false, cmp.Or(err, errMalformed)
	}

	needsFile, plain = plain[0]&flagNeedsFile != 0, plain[1:]

	for len(plain) > 0 {
		skip, n := binary.Uvarint(plain)
		size, m := binary.Uvarint(plain[max(n, 0):])

		if n <= 0 || m <= 0 || size > uint64(len(plain)-n-m) || skip > uint64(len(masked)) {
			return "", false, errMalformed
		}

		plain = plain[n+m:]
		target += masked[:skip] + string(plain[:size])
		masked, plain = strings.TrimPrefix(masked[skip:], scrub.Mask), plain[size:]
	}

	return target + masked, needsFile, nil
}
