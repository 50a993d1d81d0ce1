#include "src/p2p/layer_order.h"

#include "src/p2p/context.h"

namespace kraken::p2p {

void LayerOrder::add(const SessionPtr& session) {
  // A blob with a limit of its own does not fill the link.
  if (session->place() && !session->traffic.ingress.limited()) layers_.try_emplace(*session->place(), session);
}

void LayerOrder::update(const SessionPtr& session) {
  const auto own = session->place() ? layers_.find(*session->place()) : layers_.end();
  if (own == layers_.end() || own->second.session != session) return;
  const std::uint32_t ahead = own->second.queued_ahead + session->swarm().queued();
  const auto next = session->failure() || session->swarm().is_verified() ? layers_.erase(own) : std::next(own);
  if (next == layers_.end() || next->first.manifest != session->place()->manifest) return;
  auto& [later, queued_ahead] = next->second;
  if (std::exchange(queued_ahead, ahead) == ahead) return;
  // A growing blob must be passed on as it comes, and a lazy client waits for all layers alike.
  later->steer().set_queued_ahead(now(), later->info().growth || later->is_lazy() ? 0 : ahead);
}

}  // namespace kraken::p2p
