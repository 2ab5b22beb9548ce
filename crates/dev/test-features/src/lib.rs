//! This crate has no code: its manifest selects features of dependencies. The README says why.
