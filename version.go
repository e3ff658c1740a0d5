package segue

// Version is the version of Segue. Its protocols are versioned separately.
const Version = "0.8.0"
