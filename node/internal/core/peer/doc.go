// Package peer carries typed requests between nodes and records the schemas that each peer has
// announced. A request type belongs to the component that answers it; [Method] numbers are part of the
// wire format.
package peer
