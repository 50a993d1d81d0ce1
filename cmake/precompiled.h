// What nearly every file includes, compiled once in each build. Files include what they use all the same.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <chrono>
#include <condition_variable>
#include <coroutine>
#include <deque>
#include <expected>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <ranges>
#include <set>
#include <span>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <utility>
#include <variant>
#include <vector>

#include <boost/asio/as_tuple.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/basic_waitable_timer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

// Editing one of these recompiles everything, so the dev preset leaves them out.
#ifdef KRAKEN_PRECOMPILE_PROJECT
#include "config/config.h"
#include "http/client.h"
#include "http/errors.h"
#include "http/router.h"
#include "http/url.h"
#include "src/base/codec.h"
#include "src/base/file.h"
#include "src/base/log.h"
#include "src/base/metrics.h"
#include "src/base/ttl_cache.h"
#include "src/core/manifest.h"
#include "src/core/ring/current.h"
#include "src/core/torrent_info.h"
#include "src/net/deadline.h"
#include "src/net/event.h"
#include "src/net/file_pool.h"
#include "src/net/loop.h"
#include "src/net/parallel.h"
#include "src/net/scope.h"
#endif
