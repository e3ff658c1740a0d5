// Package image converts a process between its [Content] in memory and its image: a record and,
// for a large state with containers, the chunks that precede it.
//
// Every way out of memory ends in one encoder. An [Audience] names the reader, and thereby fixes
// schema versions, limits and packing. Every way in is [Content.Decode], which takes over a
// record, followed by [Content.Load], which decodes its state. Chunks and deltas first pass
// through an [Assembler]. The members of a block are bare states and have no record.
//
// The package starts no work of its own and performs no I/O. All formats are fixed; see
// docs/internals/records.md.
package image
