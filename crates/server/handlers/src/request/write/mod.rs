//! Writes of objects, by clients and by the server itself.
//!
//! ```text
//! verbs/     one handler for each kind of request: create, update, patch, delete, actions, reviews
//! clients/   the server's own writes: loopback, controllers
//! attempt    runs the stages in their order, and again after a conflict
//! stages/    from the live object to the commit
//! context/   what all of them know of one write
//! ```

mod attempt;
pub(crate) mod clients;
mod context;
mod scale;
pub(crate) mod stages;
#[cfg(test)]
mod tests;
mod verbs;

pub(crate) use verbs::actions::{Action, act};
pub(crate) use verbs::reviews::{Review, review};

use crate::server::Server;
use context::begin;
use pintle_auth::Authorized;
use pintle_context::Warnings;
use pintle_meta::Status;
use pintle_resources::ResourceEndpoint;
use pintle_schema::resource::Verb;
use pintle_transport::Response;
use std::sync::Arc;
use verbs::{create, delete, patch, update};

/// Handles a create, update, patch or delete.
///
/// # Errors
/// Those of the stages, with kube-apiserver's messages.
pub(crate) async fn write(
    server: Arc<Server>,
    request: Authorized,
    endpoint: ResourceEndpoint,
    verb: Verb,
    warnings: Arc<Warnings>,
) -> Result<Response, Status> {
    let (ctx, body) = begin(server, request, endpoint, warnings)?;

    // Boxed, so that other requests don't reserve memory for these large futures.
    match verb {
        Verb::Create => Box::pin(create::create(ctx, body)).await,
        Verb::Update => Box::pin(update::update(ctx, body)).await,
        Verb::Patch => Box::pin(patch::patch(ctx, body)).await,
        Verb::Delete => Box::pin(delete::delete(ctx, body)).await,
        _ => Box::pin(delete::delete_collection(ctx, body)).await,
    }
}
