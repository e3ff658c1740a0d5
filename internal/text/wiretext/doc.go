// Package wiretext writes and recognizes the sentences that are part of Segue's protocols.
//
// Released nodes and clients make decisions by matching these texts in errors and stored records,
// so their bytes must not change. Do not add to them: give a new fact a field or an error code.
package wiretext
