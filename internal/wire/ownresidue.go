package wire

// OwnResidue marks a state type of this module that keeps its residue inside the state, so that its conversion
// functions lose nothing. Package schema normally finds the residue by converting a step's result back and
// comparing it with the input. It skips that work for such a type.
type OwnResidue interface{ KeepsOwnResidue(_ Internal) }

// Internal is a parameter that keeps other modules from implementing an interface.
type Internal struct{}
