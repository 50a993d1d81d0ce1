// jemalloc, for the whole process: a request's memory is allocated on a connection's loop and freed by the group loop, the log's
// writer or the applier, which costs glibc's allocator a lock and a walk each time (docs/performance.md has the figures).

/// Read by jemalloc before main (jemalloc(3), "TUNING"); the environment's MALLOC_CONF goes on top. Pages that are not used are given
/// back within five seconds, or the peaks of all flushes and compactions add up. Each arena keeps such pages for itself, and a cache that one
/// thread filled and another refills would count twice: so there is one. What is smaller than the store's blocks comes from the threads' own caches.
extern "C" {
extern const char* const malloc_conf;
const char* const malloc_conf = "dirty_decay_ms:5000,muzzy_decay_ms:0,narenas:1,tcache_max:4096";
}
