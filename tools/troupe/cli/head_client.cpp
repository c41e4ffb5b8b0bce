#include "tools/troupe/cli/head_client.h"

#include "tools/troupe/cli/options.h"

namespace troupe::tools {

void add_head_option(App& app, std::optional<std::string>& head) {
  add_value(app, head,
            {"--head", "ADDRESS",
             "address of the head as HOST:PORT, or a comma-separated list that includes its standbys",
             "$TROUPE_HEAD, or the current cluster"})
      ->check([](const std::string& address) -> std::string {
        // To RuntimeOptions, an empty address would mean the current cluster.
        return address.empty() ? "expected HOST:PORT, got an empty value" : "";
      });
}

}  // namespace troupe::tools
