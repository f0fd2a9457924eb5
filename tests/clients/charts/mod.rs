//! Charts of thirty-five kinds for several teams, applied by the real kubectl: client-side and server-side,
//! twice, in a newer version, and while other managers change the same objects.

mod by_client;
mod by_hand;
mod by_server;
mod cluster;
mod team;
