//! DELETE of a collection: deletes the objects of a list, one after the other.

use super::options::DeleteOptions;
use crate::request::read::{ListOptions, ListQuery};
use crate::request::respond::{ListPage, ResponseEncoder};
use crate::request::write::{WriteContext, delete};
use pintle_config::cache_status;
use pintle_meta::Status;
use pintle_transport::{Incoming, Response};

/// Page size if the client sets no limit, in objects. Only the metadata of the response depends on it.
///
/// Upstream: deleteCollectionPageSize
const PAGE: i64 = 10_000;

pub(in crate::request::write) async fn delete_collection(
    ctx: WriteContext,
    body: Incoming,
) -> Result<Response, Status> {
    let listing = ListOptions::read(&ctx.query, &ctx.endpoint, false)?;
    let body = ctx.read_body(body).await?;
    let options = DeleteOptions::read(&ctx, &body)?;
    delete::warn_of_dependents(&ctx, &options);
    let encoder = ResponseEncoder::new(&ctx.server, &ctx.endpoint, ctx.negotiated.clone(), &ctx.query)?;
    let deleted = delete_listed(&ctx, listing, &options).await?;
    encoder.list(deleted).await
}

/// Deletes the listed objects: one page if the client sets a limit, else all. The first object that can't be deleted
/// ends it. Returns the deleted objects with the metadata of the first page. They are read from the same revision
/// again, so that they are not kept in memory.
async fn delete_listed(
    ctx: &WriteContext,
    mut listing: ListOptions,
    options: &DeleteOptions,
) -> Result<ListPage, Status> {
    let is_one_page = listing.limit > 0;
    if listing.limit == 0 {
        listing.limit = PAGE;
    }
    let namespace = Some(ctx.namespace.as_str()).filter(|namespace| !namespace.is_empty());
    let listing = ListQuery::new(ctx.view(), &ctx.endpoint, namespace, &listing)?;
    let all = listing.read().await?;
    let page = listing.page(all.clone()).await?;
    let listed = if is_one_page { page } else { ListPage { objects: all, ..page } };
    let mut objects = listed.objects.clone();
    while let Some(entry) = objects.next().await.map_err(cache_status)? {
        let one = WriteContext { namespace: entry.namespace().into(), ..ctx.clone() };
        match delete::delete_object(&one, entry.name(), options).await {
            Err(status) if status.code != 404 => return Err(status),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(listed)
}
