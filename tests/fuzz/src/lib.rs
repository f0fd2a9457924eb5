//! Inputs and properties that several fuzz targets share.

pub mod backup;
pub mod chance;
pub mod fixtures;
pub mod headers;
