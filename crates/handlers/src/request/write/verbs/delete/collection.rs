//! DELETE of a collection: deletes the objects of a list, `--delete-collection-workers` at a time.

use super::options::DeleteOptions;
use super::{delete_object, warn_of_dependents};
use crate::request::read::{ListOptions, ListQuery};
use crate::request::respond::ListPage;
use crate::request::write::context::WriteContext;
use futures_util::stream::{FuturesUnordered, StreamExt};
use pintle_meta::Status;
use pintle_resources::cache_status;
use pintle_transport::{Incoming, Response};
use pintle_watchcache::Entry;
use std::sync::Arc;

/// Page size if the client sets no limit, in objects. Only the metadata of the response depends on it.
///
/// Upstream: deleteCollectionPageSize
const PAGE_SIZE: i64 = 10_000;

pub(crate) async fn delete_collection(ctx: WriteContext, body: Incoming) -> Result<Response, Status> {
    let list_options = ListOptions::read(&ctx.query, &ctx.endpoint, false, ctx.server.config.feature_gates)?;
    let body = ctx.read_body(body).await?;
    let options = DeleteOptions::read(&ctx, &body)?;
    warn_of_dependents(&ctx, &options);

    let encoder = ctx.encoder()?;
    let deleted = delete_listed(&ctx, list_options, &options).await?;
    encoder.list(deleted).await
}

/// Deletes the listed objects: one page if the client sets a limit, else all. Returns the deleted objects
/// with the metadata of the first page. They are read from the same revision again, so that they are not kept
/// in memory.
async fn delete_listed(
    ctx: &WriteContext,
    mut list_options: ListOptions,
    options: &DeleteOptions,
) -> Result<ListPage, Status> {
    let is_one_page = list_options.limit > 0;
    if list_options.limit == 0 {
        list_options.limit = PAGE_SIZE;
    }

    let query = ListQuery::new(&ctx.server, ctx.view(), &ctx.endpoint, ctx.namespace(), &list_options)?;
    let all = query.read().await?;
    let page = query.page(all.clone()).await?;
    let listed = if is_one_page { page } else { ListPage { objects: all, ..page } };

    delete_all(ctx, &listed, options).await?;
    Ok(listed)
}

/// Each object that can't be deleted ends one worker; the others go on. Returns the first error.
///
/// Upstream: registry.Store.DeleteCollection
async fn delete_all(ctx: &WriteContext, listed: &ListPage, options: &DeleteOptions) -> Result<(), Status> {
    let mut objects = listed.objects.clone();
    let mut workers = ctx.server.config.deletion.collection_workers;
    let mut running = FuturesUnordered::new();
    let mut outcome = Ok(());

    loop {
        while running.len() < workers {
            match objects.next().await {
                Ok(Some(entry)) => running.push(delete_entry(ctx, entry, options)),
                // The deletes that have begun still finish.
                Ok(None) => workers = 0,
                Err(error) => {
                    outcome = outcome.and(Err(cache_status(error)));
                    workers = 0;
                }
            }
        }

        let Some(deleted) = running.next().await else { return outcome };
        if deleted.is_err() {
            workers = workers.saturating_sub(1);
        }
        outcome = outcome.and(deleted);
    }
}

async fn delete_entry(ctx: &WriteContext, entry: Arc<Entry>, options: &DeleteOptions) -> Result<(), Status> {
    pintle_flowcontrol::cpu::check_slice();

    let ctx = WriteContext {
        namespace: entry.namespace().into(),
        listed_key: Some(entry.key().to_vec().into()),
        ..ctx.clone()
    };
    match delete_object(&ctx, entry.name(), options).await {
        Err(status) if status.code != 404 => Err(status),
        _ => Ok(()),
    }
}
