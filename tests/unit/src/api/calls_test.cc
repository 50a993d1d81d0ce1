// Sends a sample of every typed route from a client through a server, and its response back.

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "src/api/binder.h"
#include "src/api/groups.h"
#include "src/api/table.h"
#include "tests/unit/src/registry/oci/http_harness.h"

namespace kraken::api {
namespace {

/// A type with a codec of its own gets the first of these that it accepts.
template <class T>
void fill_from_text(T& value) {
  const std::string digest = Digest::of("sample").str();
  for (const std::string& text : {digest, std::string("team/app:v1"), std::string("team/app"), std::string(32, 'a'),
                                  std::string(40, 'b'), std::string("running v2"), make_metainfo("sample", 4).json()}) {
    if (auto parsed = T::parse(text)) {
      value = *std::move(parsed);
      return;
    }
  }
  ADD_FAILURE() << "add a sample for " << typeid(T).name();
}

/// Gives every member a value that is not omitted, and that needs escaping where it is text.
template <class T>
void fill_sample(T& value) {
  [[maybe_unused]] const auto fill_member = [](const char* /*name*/, auto& member, Presence /*presence*/ = {}) {
    api::fill_sample(member);
  };
  if constexpr (std::is_arithmetic_v<T>) {
    value = static_cast<T>(7);
  } else if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, std::string_view>) {
    value = "a/b&c=d+e";
  } else if constexpr (std::is_same_v<T, RawJson>) {
    value.text = R"({"a":1})";
  } else if constexpr (std::is_same_v<T, nlohmann::ordered_json>) {
    value["a"] = 1;
  } else if constexpr (requires { value.is_set; }) {
    value.is_set = true;
  } else if constexpr (Textual<T> || OwnJson<T>) {
    fill_from_text(value);
  } else if constexpr (requires { value.wire(); }) {
    auto wire = value.wire();
    api::fill_sample(wire);
    value = T::from_wire(std::move(wire)).value();
  } else if constexpr (requires { value.has_value(); }) {
    if constexpr (requires { value = Digest(); }) value = Digest();  // a DigestName has no default
    if constexpr (std::is_default_constructible_v<typename T::value_type>) value.emplace();
    api::fill_sample(value.value());
  } else if constexpr (requires { value.begin()->first.c_str(); }) {
    api::fill_sample(value.insert(value.end(), typename T::value_type{"key", {}})->second);
  } else if constexpr (requires { value.insert(value.end(), *value.begin()); }) {
    auto item = typename T::value_type();
    api::fill_sample(item);
    value.insert(value.end(), std::move(item));
  } else if constexpr (HasFields<T> || HasHeaders<T>) {
    if constexpr (HasFields<T>) value.fields(fill_member);
    if constexpr (HasHeaders<T>) value.headers(fill_member);
    if constexpr (HasHeaders<T> && requires { value.body; }) api::fill_sample(value.body);
  } else if constexpr (requires { value.value; }) {
    api::fill_sample(value.value);
  }
}

template <class T>
T sample_of() {
  T value{};
  fill_sample(value);
  return value;
}

std::string wire_text(std::string_view first_line, const http::Headers& headers, const std::string& body) {
  std::string text(first_line);
  for (const http::Header& header : headers.all()) text += "\n" + header.name + ": " + header.value;
  return text + "\n\n" + body.substr(0, body.find_last_not_of('\n') + 1);
}

std::string wire_text(const Request& request) { return wire_text(request.target, request.headers, request.body); }
std::string wire_text(const http::Answer& answer) {
  return wire_text(std::to_string(answer.status), answer.headers, answer.body);
}

/// Checks that the request selects its own route among all that its port serves.
void expect_routed(const Route& route, const Request& request) {
  http::Router router;
  for (const Route& other : route_table())
    if (other.ports.overlaps(route.ports) && other.methods.has(request.method))
      router.add(other, [](http::Exchange&) { return failure({}); });
  const std::string_view target = request.target;
  const std::size_t question = std::min(target.find('?'), target.size());
  const auto match =
      router.find(request.method, target.substr(0, question), target.substr(std::min(question + 1, target.size())));
  EXPECT_EQ(match.route.path, route.path);
  EXPECT_EQ(match.route.query, route.query);
}

/// `Parsed` are the route's parameters and its body, as far as it has them.
template <class Parameters, class Response, class Body, class... Parsed>
struct RoundTrip {
  static constexpr bool kHasMessage =
      !std::is_void_v<Response> && !std::is_same_v<Response, Stream> && !std::is_same_v<Response, JobOutput>;

  Typed<Parameters, Response, Body> route;

  Request request_of(const Parsed&... parsed) const {
    if constexpr (std::is_void_v<Parameters> && !std::is_void_v<Body>) {
      return route({}, parsed...);
    } else {
      return route(parsed...);
    }
  }

  /// The handler writes down the request that would give what it has received.
  auto operator()(std::string* received, [[maybe_unused]] http::Exchange& exchange, Parsed... parsed) const {
    *received = wire_text(request_of(parsed...));
    if constexpr (kHasMessage) {
      return sample_of<Response>();
    } else {
      return exchange.reply(200);
    }
  }

  void check() const {
    const Request request = request_of(sample_of<Parsed>()...);
    SCOPED_TRACE(wire_text(request));
    EXPECT_FALSE(request.target.contains('<')) << "no parameter has the name of a capture";
    expect_routed(route, request);

    std::string received;
    http::Router router;
    Binder(router, &received)(route, *this);
    kraken::test::Reply reply =
        kraken::test::HttpHarness(std::move(router)).ask(request.method, request.target, request.headers, request.body);
    ASSERT_EQ(reply.status / 100, 2) << reply.body;
    EXPECT_EQ(received, wire_text(request));

    if constexpr (kHasMessage) {
      const auto response = route.read({reply.status, std::move(reply.headers), std::move(reply.body)}, "the server");
      ASSERT_TRUE(response) << response.error().detail;
      EXPECT_EQ(wire_text(write_response(*response)), wire_text(write_response(sample_of<Response>())));
    }
  }
};

struct EveryTypedRoute {
  int* count;

  void operator()(const Route& /*untyped*/) const {}

  template <class Parameters, class Response, class Body>
  void operator()(const Typed<Parameters, Response, Body>& route) const {
    ++*count;
    if constexpr (std::is_void_v<Parameters> && std::is_void_v<Body>) {
      RoundTrip<Parameters, Response, Body>{route}.check();
    } else if constexpr (std::is_void_v<Parameters>) {
      RoundTrip<Parameters, Response, Body, Body>{route}.check();
    } else if constexpr (std::is_void_v<Body>) {
      RoundTrip<Parameters, Response, Body, Parameters>{route}.check();
    } else {
      RoundTrip<Parameters, Response, Body, Parameters, Body>{route}.check();
    }
  }
};

TEST(Calls, EveryTypedRouteCarriesASampleBothWays) {
  int count = 0;
  for_each_route(EveryTypedRoute{&count});
  boost::pfr::for_each_field(kStandardCalls, EveryTypedRoute{&count});
  EXPECT_GT(count, 100);
}

}  // namespace
}  // namespace kraken::api
