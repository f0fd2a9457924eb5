//! Who a client is, what it may do, and which share of the member it gets.

pub(super) mod access;
pub(super) mod accounts;
pub(super) mod login;
