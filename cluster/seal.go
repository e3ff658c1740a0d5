package cluster

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue/internal/cluster/identity"
)

// sealInfo separates the sealing key from the gossip key. It is part of the stored format.
const sealInfo = "segue/v1/seal-aes256"

// Seal encrypts a secret under a key derived from the cookie, so that it can be replicated. The
// result opens only with the same label, and not after the cookie has been rotated.
func (c *Cluster) Seal(secret []byte, label string) ([]byte, error) {
	aead, err := sealer(c.local.Identity.Keys()[0])
	if err != nil {
		return nil, err
	}

	return aead.Seal(nil, nil, secret, []byte(label)), nil //nolint:gosec // this AEAD draws its own nonce
}

// Unseal reverses [Cluster.Seal] on any node of the cluster.
func (c *Cluster) Unseal(ciphertext []byte, label string) ([]byte, error) {
	for _, k := range c.local.Identity.Keys() {
		aead, err := sealer(k)
		if err != nil {
			return nil, err
		}

		if secret, err := aead.Open(nil, nil, ciphertext, []byte(label)); err == nil {
			return secret, nil
		}
	}

	return nil, errors.New("failed to decrypt credentials: they were encrypted under another cookie")
}

func sealer(k *identity.Keys) (cipher.AEAD, error) {
	key, err := hkdf.Expand(sha256.New, k.GossipKey(), sealInfo, sha256.Size)
	if err != nil {
		return nil, fmt.Errorf("derive the sealing key: %w", err)
	}

	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("derive the sealing key: %w", err)
	}

	return cipher.NewGCMWithRandomNonce(block)
}
