#pragma once
// For routes at which any node responds for the whole cluster. Threads: any loop.

#include "src/net/parallel.h"
#include "src/node/health/status.h"
#include "src/node/peers/ask_node.h"

namespace kraken::admin {

struct Question {
  Duration timeout = kNodeTimeout;
  bool with_leaving = false;                             // also the nodes that were removed from the ring
  std::function<bool(const std::string& label)> only{};  // unset: all
  std::map<std::string, std::string> targets{};          // in place of the call's, by label
};

template <class T>
struct NodeAnswers {
  std::vector<T> values;
  Strings labels;  // of the values
  std::map<std::string, Error> errors;
  Strings unanswered() const {
    Strings all;
    for (const auto& [label, error] : errors) all.push_back(label + ": " + error.detail);
    return all;
  }
};

template <class T>
net::Task<T> ready(T value) {
  co_return value;
}

/// Asks all nodes at once. `own` gives this node's response.
template <class T>
net::Task<NodeAnswers<T>> ask_nodes(const StatusDeps& cluster, api::Call<T> call, net::Task<T> own,
                                    Question question = {}) {
  constexpr std::size_t kNodesAtOnce = 128;
  Strings labels{cluster.self};
  std::vector<net::Task<T>> requests;
  requests.push_back(std::move(own));
  for (const StatusMember& node : cluster.members()) {
    if (node.label == cluster.self || (node.leaves && !question.with_leaving)) continue;
    if (question.only && !question.only(node.label)) continue;
    labels.push_back(node.label);
    api::Call<T> theirs = call;
    if (question.targets.contains(node.label)) theirs.target = question.targets[node.label];
    requests.push_back(ask_node(*cluster.client, cluster.addresses, node.label, std::move(theirs), question.timeout));
  }
  auto results = co_await net::parallel(std::move(requests), kNodesAtOnce);
  NodeAnswers<T> answers;
  for (std::size_t i = 0; i < labels.size(); ++i) {
    if (results[i]) {
      answers.values.push_back(*std::move(results[i]));
      answers.labels.push_back(labels[i]);
    } else {
      answers.errors.emplace(labels[i], results[i].error());
    }
  }
  co_return answers;
}

net::Task<std::string> fetch_from_agent(http::Client& client, AgentSeen agent, api::Request call,
                                        std::size_t bytes_max);

}  // namespace kraken::admin
