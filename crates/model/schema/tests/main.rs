//! Integration tests of schemas.

mod custom_resources;
mod depth;
