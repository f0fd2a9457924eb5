//! DELETE of a collection: deletes the objects of a list, one after the other.

use super::options::DeleteOptions;
use crate::request::read::{ListOptions, ListQuery};
use crate::request::respond::ListPage;
use crate::request::write::{WriteContext, delete};
use pintle_config::cache_status;
use pintle_meta::Status;
use pintle_transport::{Incoming, Response};

/// Page size if the client sets no limit, in objects. Only the metadata of the response depends on it.
///
/// Upstream: deleteCollectionPageSize
const PAGE_SIZE: i64 = 10_000;

pub(in crate::request::write) async fn delete_collection(
    ctx: WriteContext,
    body: Incoming,
) -> Result<Response, Status> {
    let list_options = ListOptions::read(&ctx.query, &ctx.endpoint, false)?;
    let body = ctx.read_body(body).await?;
    let options = DeleteOptions::read(&ctx, &body)?;
    delete::warn_of_dependents(&ctx, &options);

    let encoder = ctx.encoder()?;
    let deleted = delete_listed(&ctx, list_options, &options).await?;
    encoder.list(deleted).await
}

/// Deletes the listed objects: one page if the client sets a limit, else all. The first object that can't be
/// deleted ends it. Returns the deleted objects with the metadata of the first page. They are read from the
/// same revision again, so that they are not kept in memory.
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

    let mut objects = listed.objects.clone();
    while let Some(entry) = objects.next().await.map_err(cache_status)? {
        let object_ctx = WriteContext { namespace: entry.namespace().into(), ..ctx.clone() };
        if let Err(status) = delete::delete_object(&object_ctx, entry.name(), options).await
            && status.code != 404
        {
            return Err(status);
        }
    }
    Ok(listed)
}
