//! Flags of the commands for users and roles, with the names and meanings of etcdctl.

use super::key_args::RangeArgs;
use clap::{Args, Subcommand};
use pintle_wire::authpb::permission::Type;

/// Subcommands of `auth`.
#[derive(Clone, Copy, Debug, Subcommand)]
pub(super) enum AuthCommand {
    /// Check the permissions of all clients from now on; the user root must exist
    Enable,
    /// Let every client do everything
    Disable,
    /// Print whether authentication is enabled
    Status,
}

/// Subcommands of `user`.
#[derive(Clone, Debug, Subcommand)]
pub(super) enum UserCommand {
    /// Add a user; NAME:PASSWORD also sets its password
    Add {
        #[command(flatten)]
        account: PasswordArgs,
        /// Password of the new user
        #[arg(long, value_name = "PASSWORD")]
        new_user_password: Option<String>,
        /// Add a user that only a certificate with its name can identify
        #[arg(long, conflicts_with = "new_user_password")]
        no_password: bool,
    },
    /// Delete a user
    Delete {
        /// Name of the user
        name: String,
    },
    /// Print the roles of a user
    Get {
        /// Name of the user
        name: String,
        /// Also print the permissions of these roles
        #[arg(long)]
        detail: bool,
    },
    /// List all users
    List,
    /// Change the password of a user
    Passwd(PasswordArgs),
    /// Grant a role to a user
    GrantRole(UserRoleArgs),
    /// Revoke a role from a user
    RevokeRole(UserRoleArgs),
}

/// A user who gets a password.
#[derive(Clone, Debug, Args)]
pub(super) struct PasswordArgs {
    /// Name of the user
    pub(super) name: String,
    /// Ask for the password twice; if false, read it from standard input
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true", action = clap::ArgAction::Set)]
    pub(super) interactive: bool,
}

/// A user and a role.
#[derive(Clone, Debug, Args)]
pub(super) struct UserRoleArgs {
    /// Name of the user
    pub(super) name: String,
    /// Name of the role
    pub(super) role: String,
}

/// Subcommands of `role`.
#[derive(Clone, Debug, Subcommand)]
pub(super) enum RoleCommand {
    /// Add a role
    Add(RoleArgs),
    /// Delete a role
    Delete(RoleArgs),
    /// Print the permissions of a role
    Get(RoleArgs),
    /// List all roles
    List,
    /// Permit a role to read or write keys
    GrantPermission {
        /// Name of the role
        role: String,
        /// read, write or readwrite
        #[arg(value_name = "TYPE", value_parser = permission_type)]
        access: Type,
        #[command(flatten)]
        keys: RangeArgs,
    },
    /// Revoke the permission for exactly these keys from a role
    RevokePermission {
        /// Name of the role
        role: String,
        #[command(flatten)]
        keys: RangeArgs,
    },
}

/// A role.
#[derive(Clone, Debug, Args)]
pub(super) struct RoleArgs {
    /// Name of the role
    pub(super) role: String,
}

fn permission_type(text: &str) -> Result<Type, &'static str> {
    Type::from_str_name(&text.to_uppercase()).ok_or("expected read, write or readwrite")
}
