//! The list of all cases. A case that is not in the list causes a compiler warning.

mod compaction;
mod compares;
mod concurrency;
mod leases;
mod limits;
mod progress;
mod ranges;
mod revisions;
mod txns;
mod watches;
mod watches_from_past;

use super::{Running, Subject};

/// A test of the suite.
#[derive(Clone, Copy, Debug)]
pub struct Case {
    /// `group::case`.
    pub name: &'static str,
    /// Runs the case on a new, empty store. Panics when it fails.
    pub run: for<'a> fn(&'a dyn Subject) -> Running<'a>,
}

/// Calls a macro with all cases, as `group { case case ... } group { ... }`, to make a test of each.
#[macro_export]
macro_rules! for_each_storage_case {
    ($with:ident) => {
        $with! {
            revisions {
                empty_store_has_revision_1
                first_write_has_revision_2
                each_write_increments_revision
                all_changes_of_a_txn_have_one_revision
                reads_do_not_increment_revision
                deleting_nothing_does_not_increment_revision
                putting_the_same_value_increments_revision
                version_counts_writes_of_a_key
                version_restarts_after_deletion
            }
            txns {
                empty_txn_succeeds
                create_if_absent_creates_once
                failed_create_returns_existing_value
                ranges_are_compared_key_by_key
                update_of_unchanged_key_succeeds
                failed_update_returns_current_value
                delete_of_unchanged_key_succeeds
                only_one_operation_list_runs
                all_compares_must_succeed
                responses_are_in_order_of_operations
                reads_include_earlier_writes_of_the_txn
                reads_at_a_revision_exclude_writes_of_the_txn
                range_delete_has_one_revision
                overlapping_deletes_count_each_key_once
                putting_a_key_twice_is_rejected
                putting_and_deleting_a_key_is_rejected
                both_operation_lists_are_validated
                both_operation_lists_may_put_the_same_key
                empty_keys_are_rejected
                txn_with_unknown_lease_is_not_applied
                txn_with_invalid_read_is_not_applied
            }
            compares {
                mod_revision
                create_revision
                version
                value
                lease
                missing_key_compares_as_zero
                value_compare_of_missing_key_fails
                deleted_key_compares_as_zero
            }
            ranges {
                get_returns_revisions_and_version
                get_of_missing_key_returns_nothing
                keys_are_sorted_by_bytes
                prefix_range_excludes_other_keys
                range_excludes_its_end
                unbounded_range_includes_last_key
                range_with_end_before_start_is_empty
                limit_truncates_and_sets_more
                limit_above_count_returns_all_keys
                pages_at_a_revision_exclude_later_writes
                keys_only_returns_no_values
                count_only_returns_no_keys
                past_revisions_can_be_read
                deleted_key_can_be_read_at_past_revision
                read_at_future_revision_is_rejected
                serializable_read_succeeds
                value_may_be_empty
                keys_may_contain_any_bytes
                scan_returns_each_key_once_at_its_revision
                scan_rejects_the_same_requests_as_range
            }
            watches {
                watch_delivers_puts_and_deletes
                watch_without_revision_delivers_no_past_events
                watch_of_a_key_excludes_other_keys
                watch_of_a_prefix_excludes_other_keys
                watch_of_unbounded_range
                events_have_revisions_and_versions
                events_have_previous_values
                previous_values_are_only_sent_on_request
                events_of_a_txn_arrive_together_in_order
                events_of_a_range_delete_are_sorted
                failed_txn_sends_no_events
                concurrent_watches_each_get_all_events
                dropping_a_watch_does_not_affect_others
                watch_of_empty_key_is_rejected
            }
            watches_from_past {
                watch_from_past_revision_replays_events
                replay_excludes_other_keys
                replay_includes_previous_values
                replay_continues_with_new_events
                watch_from_future_revision_skips_earlier_events
                watch_resumes_after_last_revision
                slow_reader_gets_all_events
                large_revisions_are_delivered_completely
                no_event_is_lost_or_repeated_during_writes
            }
            progress {
                idle_watch_gets_progress
                progress_arrives_after_all_events
                progress_includes_revisions_of_other_keys
                all_watches_get_progress
                progress_can_be_requested_repeatedly
            }
            compaction {
                read_below_compacted_revision_is_rejected
                compacted_revision_can_be_read
                compaction_keeps_current_values
                compaction_keeps_keys_deleted
                repeated_compaction_is_rejected
                compaction_at_future_revision_is_rejected
                watch_from_compacted_history_ends
                watch_can_start_at_compacted_revision
                compaction_does_not_end_synced_watches
                txn_reading_compacted_revision_is_not_applied
            }
            leases {
                granted_ttl_is_at_least_the_requested
                lease_id_can_be_chosen
                existing_lease_id_is_rejected
                generated_lease_ids_differ
                ttl_above_maximum_is_rejected
                put_attaches_key_to_lease
                time_to_live_returns_keys_on_request
                revoke_deletes_keys_at_one_revision
                revoke_without_keys_does_not_increment_revision
                revoke_keeps_other_keys
                unknown_lease_is_not_found
                put_without_lease_detaches_key
                put_with_another_lease_moves_key
                delete_detaches_key
                remaining_ttl_decreases
                expiry_deletes_keys
                expiry_deletes_keys_at_one_revision
                expired_lease_is_not_found
                keep_alive_renews_ttl
                reused_lease_id_has_full_ttl
            }
            concurrency {
                concurrent_increments_are_not_lost
                one_of_many_concurrent_creates_succeeds
                concurrent_writes_have_different_revisions
                reads_are_atomic_across_keys
                concurrent_watches_deliver_events_in_the_same_order
            }
            limits {
                value_below_request_limit_is_accepted
                value_above_request_limit_is_rejected
                maximum_number_of_operations_is_accepted
                too_many_operations_are_rejected
                too_many_compares_are_rejected
                nested_transactions_share_the_limit_with_their_path
                status_describes_the_member
            }
        }
    };
}

macro_rules! list {
    ($($group:ident { $($case:ident)* })*) => {
        /// All cases.
        pub const CASES: &[Case] = &[$($(Case {
            name: concat!(stringify!($group), "::", stringify!($case)),
            run: |subject| Box::pin($group::$case(subject)),
        },)*)*];
    };
}

for_each_storage_case!(list);
