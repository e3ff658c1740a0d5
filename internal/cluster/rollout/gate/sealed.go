package gate

import (
	"encoding/base64"
	"strings"
)

// sealedPrefix starts the stored form of a URL gate that needs credentials:
//
//	sealed:CIPHERTEXT MASKED-URL
const sealedPrefix = "sealed:"

// Sealed returns the text of a gate, given its URL with the credentials redacted, and the encrypted credentials.
func Sealed(masked string, ciphertext []byte) string {
	return sealedPrefix + base64.RawURLEncoding.EncodeToString(ciphertext) + " " + masked
}

// Ciphertext returns the encrypted credentials of a [Sealed] gate, or nil.
func (g Gate) Ciphertext() []byte {
	_, ciphertext := cutSealed(g.text)

	return ciphertext
}

// cutSealed reverses [Sealed]. It returns any other text unchanged.
func cutSealed(text string) (masked string, ciphertext []byte) {
	rest, sealed := strings.CutPrefix(text, sealedPrefix)
	encoded, masked, _ := strings.Cut(rest, " ")

	ciphertext, err := base64.RawURLEncoding.DecodeString(encoded)
	if !sealed || err != nil {
		return text, nil
	}

	return masked, ciphertext
}
