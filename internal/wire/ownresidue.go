package wire

// OwnResidue is implemented by states of this module whose typed steps keep, inside the state,
// whatever they would lose. Package schema does not convert them back in order to find a residue.
type OwnResidue interface{ KeepsOwnResidue(_ Internal) }

// Internal is a parameter that keeps other modules from implementing an interface.
type Internal struct{}
