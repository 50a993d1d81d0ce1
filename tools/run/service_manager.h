#pragma once
// What systemd hears from a service of Type=notify (sd_notify(3)); under anything else nothing happens.

#include <string_view>

namespace kraken::tools {

/// "READY=1", "STATUS=waiting for origin2", "STOPPING=1".
void tell_service_manager(std::string_view state);

}  // namespace kraken::tools
