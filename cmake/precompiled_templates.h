// The end of precompiled.h: uses the templates that most files instantiate, so that the header instantiates them once.
// Nothing calls these functions. -ftime-trace shows what is worth adding.
#pragma once

namespace kraken_precompiled {

using Strings = std::vector<std::string>;

template <class Json>
void use_json(std::string text, const std::string& key, std::string_view view, const Strings& strings) {
  Json json = Json::parse(key, nullptr, false);
  json = {Json::parse(text, nullptr, false), Json::parse(view, nullptr, false)};
  json["k"] = {{"k", key}, text, text + key, view, strings, 1, 1U, 1L, 1UL, 1.0, true, nullptr};
  json[key].push_back(json.value("k", Json::array()) == Json::object());
  json.update({json.value("k", ""), json.value("k", false), json.value("k", 0), json.value("k", 0L),
               json.value("k", 0UL), json.value("k", 0.0), json.value("k", strings)});
  for (const auto& item : std::as_const(json).items()) json[item.key()] = item.value().dump();
  for (const Json& item : json) json = item.contains("k") && item.find("k") != item.end();
}

inline void use_strings(const std::string& text, std::string_view view, Strings strings) {
  use_json<nlohmann::json>(text, text, view, strings);
  use_json<nlohmann::ordered_json>(text, text, view, strings);
  const nlohmann::json plain = nlohmann::ordered_json(nlohmann::json());
  strings.push_back(text);
  strings.push_back(fmt::format("{}{}{}{}{}{}{}{}", text, view, "", 1, 1U, 1L, 1UL, 1.0));
  strings.emplace_back(view.substr(view.find(text), view.rfind(' ')));
  strings = {fmt::format("{}", fmt::join(strings, "")), std::filesystem::path(text) / view};
  std::ranges::sort(strings);
  std::map<std::string, std::string> map{{text, "" + text + "" + text.substr(1)}};
  map[text] = std::map(map).at(text);
  std::set<std::string> set(strings.begin(), strings.end());
  if (set.insert(text).second && set.contains(text)) map.erase(text);
}

#ifdef BOOST_ASIO_SEPARATE_COMPILATION
/// The calls of src/net/deadline.h.
inline boost::asio::awaitable<void> use_asio(boost::asio::cancellation_slot slot) {
  namespace asio = boost::asio;
  const asio::as_tuple_t<asio::use_awaitable_t<>> as_tuple;
  auto executor = co_await asio::this_coro::executor;
  co_await asio::this_coro::cancellation_state;
  co_await asio::this_coro::throw_if_cancelled(false);
  auto token = asio::bind_cancellation_slot(slot, as_tuple);
  co_await asio::co_spawn(executor, use_asio(slot), token);
  asio::ip::tcp::socket socket(executor);
  asio::io_context loop;
  executor = loop.get_executor();
  std::promise<std::exception_ptr> ended;
  ended.set_value(ended.get_future().get());
}
#endif

}  // namespace kraken_precompiled
