// Package deathwatch lets a node prove that another node on the same host is dead, without waiting for its lease
// to expire; services should not import it.
//
// At startup a node calls [Hold], which creates the file "<node id>-<start token>.alive" in a
// directory shared by the cluster's nodes on this host (see [DefaultDir]) and locks it. The
// kernel releases the lock exactly when the process exits, for any reason. A peer calls
// [Certify]: if it can take the lock, the node is dead.
//
// The proof holds only within one boot of one kernel. The file therefore records the boot, and
// peers compare [BootHash] values first. Deaths cannot be confirmed if the boot is unknown
// (see [BootID]), or on file systems that can lose a live holder's lock, such as NFS.
//
// # Correctness
//
// The file is written only after it is locked, and Certify locks only complete files, so a
// complete, unlocked file was released by its holder. Start tokens are never reused, so no
// file becomes live again, and a file replaced during the check is inconclusive. Certify takes
// a shared lock, so that peers do not interfere, and keeps the file for the next leader. Hold
// removes unlocked files after [StaleAfter]. A second file records the inode, so that a copy of the
// directory proves nothing.
//
// # Guarantees
//
// Certify returns true only if the process that called Hold has exited, or its [Lock] was
// abandoned or closed. A suspended, swapped-out or stuck process keeps its lock. All functions
// are safe for concurrent use by goroutines and processes.
//
// # Limitations
//
// False does not mean alive. A child forked without exec, which Go programs do not create,
// holds the lock until it exits too. Machines cloned with their memory share a boot ID; do not
// clone a running node. Processes with the node's uid are trusted.
package deathwatch
