//! Calls of jemalloc's profiler. All builds compile them, but only those with jemalloc make them.
#![expect(unsafe_code)]

use crate::ProfileError;
use std::ffi::{CString, c_char, c_int, c_void};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::ptr;

/// Options that jemalloc reads before the first allocation; later its profiler can't be enabled. It takes one sample
/// per 2 MiB of allocations, after [`start_sampling`].
///
/// There is one arena for four cores, instead of sixteen. Under overload, tokio's workers move to other threads, which
/// have other arenas. The gaps between the cached objects in their former arenas would never be used again.
// SAFETY: jemalloc declares this symbol as a weak pointer to a C string.
#[cfg(feature = "jemalloc")]
#[unsafe(export_name = "_rjem_malloc_conf")]
#[used]
static OPTIONS: &[u8; 65] = b"prof:true,prof_active:false,lg_prof_sample:21,narenas_ratio:0.25\0";

type Mallctl = unsafe extern "C" fn(*const c_char, *mut c_void, *mut usize, *mut c_void, usize) -> c_int;

#[cfg(feature = "jemalloc")]
const MALLCTL: Option<Mallctl> = Some(tikv_jemalloc_sys::mallctl);
#[cfg(not(feature = "jemalloc"))]
const MALLCTL: Option<Mallctl> = None;

/// Starts to sample allocations.
pub(super) fn start_sampling() -> Result<(), ProfileError> {
    // SAFETY: `prof.active` is a `bool`.
    unsafe { write("prof.active", true) }
}

/// Writes the sampled allocations that are live to a file.
pub(super) fn dump(path: &Path) -> Result<(), ProfileError> {
    let path = CString::new(path.as_os_str().as_bytes()).map_err(io::Error::from)?;
    // SAFETY: `prof.dump` is a pointer to a C string, which jemalloc uses only during the call.
    unsafe { write("prof.dump", path.as_ptr()) }
}

/// Writes a control value of jemalloc.
///
/// # Safety
/// `T` is the type that jemalloc documents for `name`.
unsafe fn write<T>(name: &'static str, mut value: T) -> Result<(), ProfileError> {
    let mallctl = MALLCTL.ok_or(ProfileError::NoJemalloc)?;
    let c_name = CString::new(name).map_err(io::Error::from)?;
    let new_value = (&raw mut value).cast();

    // SAFETY: The name and the new value outlive the call, and no old value is requested.
    let code =
        unsafe { mallctl(c_name.as_ptr(), ptr::null_mut(), ptr::null_mut(), new_value, size_of::<T>()) };
    if code != 0 {
        return Err(ProfileError::Jemalloc { name, source: io::Error::from_raw_os_error(code) });
    }
    Ok(())
}
