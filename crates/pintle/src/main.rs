//! The program `pintle`. All of it is in the library, except the choice of the allocator.

// Servers hold many small objects for a long time; jemalloc keeps fragmentation low.
#[cfg(unix)]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> std::process::ExitCode {
    pintle::main()
}
