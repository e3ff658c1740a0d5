// Package identity derives the gossip key and the nodes' TLS identities from the cluster's shared secret, the
// cookie; services should not import it.
//
// # Cookies
//
// [GenerateCookie] creates a cookie of 256 random bits with a checksum, and [WriteCookieFile]
// writes a new one to a file that only its owner can read. Users may also choose a cookie;
// [ParseCookie] then estimates its entropy and rejects a weak one (see [MinCookieBits]). A
// cookie is never printed: [Cookie] and [Keys] format as a placeholder, and no error quotes
// one.
//
// # Keys
//
// [Derive] computes all keys from a cookie and the cluster's name. The derivation must not
// change, because all releases must compute the same bytes.
//
//	root   = the 32 random bytes of a generated cookie, or
//	         argon2id(chosen cookie, salt, t=3, m=64 MiB, p=4, 32 bytes)
//	salt   = SHA-256("segue/cookie/v1" 0x00 cluster name)
//	prk    = HKDF-Extract(SHA-256, root, salt)
//	gossip = HKDF-Expand(prk, "segue/v1/gossip-aes256", 32)
//	seed   = HKDF-Expand(prk, "segue/v1/ca-ed25519-seed", 32)
//	id     = HKDF-Expand(prk, "segue/v1/key-id", 6)
//
// The seed is the key of a certificate authority whose certificate is byte-identical on every
// node. The key ID is public, and shows which cookie a node holds.
//
// # Identities
//
// [Keys.NewIdentity] signs a fresh in-memory key for one run of a node. The certificate has
// one name, the URI segue://<cluster>/node/<node id>. [Identity.Server] and [Identity.Client]
// return configurations that require TLS 1.3, mutual authentication and ALPN, never resume
// sessions, and verify the certificate in every handshake. Certificates are verified at a
// fixed time: any node can issue new ones, so expiry would add no protection, and a clock jump
// must not stop a cluster.
//
// A cookie can be rotated while nodes run. A [Ring] is an identity with changing keys, and
// [CookieFiles] record each node's progress.
//
// # Guarantees
//
//   - A handshake succeeds only between holders of an accepted cookie with the same cluster
//     name, and only with the node that was dialed.
//   - The rejecting side's error states the cause. Use errors.Is to distinguish
//     [ErrCookieMismatch], [ErrWrongNode] and segue.ErrWrongCluster.
//   - TLS traffic has forward secrecy if the cookie leaks later.
//
// # Limitations
//
//   - A holder of the cookie is fully trusted and can issue a certificate for any node ID. The
//     only revocation is a new cookie.
//   - Any client that can reach the port receives a certificate before presenting its own, and
//     can test cookie guesses against it offline. This is why weak cookies are rejected.
//   - Secrets are not wiped from memory, because the garbage collector may have copied them.
package identity
