//! The program `pintle`. All of it is in the library, except the allocator and the commit.

// Servers hold many small objects for a long time; jemalloc keeps fragmentation low.
#[cfg(all(unix, feature = "jemalloc"))]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> std::process::ExitCode {
    pintle::main(pintle_origin::origin!())
}
