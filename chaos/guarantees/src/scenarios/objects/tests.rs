//! Hand-written recordings.
