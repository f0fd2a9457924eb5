//! Integration tests of the catalog. `growth` is a program of its own.

mod columns;
mod conversions;
mod defaults;
mod every_field;
mod field_names;
mod fixtures;
mod generations;
mod openapi;
mod properties;
mod protobuf;
mod protobuf_edges;
mod protobuf_unknown;
mod releases;
mod serve;
mod shown;
mod spelling;
mod stored;
mod stored_fields;
mod stored_versions;
mod upstream;
