#include "actors/serve/gateway/status_publisher.h"

#include <fmt/core.h>

namespace troupe::serve {

void StatusPublisher::show(const Table& table, const std::string& address) {
  auto now = std::chrono::steady_clock::now();
  if (now < due_) return;
  due_ = now + std::chrono::seconds(1);
  auto gone = std::exchange(shown_, {});
  auto add = [&](const char* board, const std::string& id, const std::string& fields) {
    std::pair<std::string, std::string> place(board, id + " " + gateway_);
    gone.erase(place);
    telemetry::show(board, place.second,
                    fmt::format(R"({{{},"address":{},"node":{},"job":{}}})", fields,
                                telemetry::quote(address), telemetry::quote(node_), job_.value));
    shown_.insert(std::move(place));
  };
  for (const auto& [name, served] : table.served) {
    std::set<std::uint32_t> numbers;  // A version may be its own shadow.
    for (const auto* all : {&served.versions, &served.shadows}) {
      for (const auto& [first, number, percent] : *all) {
        if (!numbers.insert(number).second) continue;
        for (const auto& [plan, host] : first->group().members()) {
          const std::string& title = plan.deployment.name;
          std::string id =
              fmt::format("{} {}{}", title, number, plan.version > 0 ? fmt::format(" {}", plan.version) : "");
          std::string version = fmt::format(R"("name":{},"version":{},"replicas":{})",
                                            telemetry::quote(title), number, host->replicas());
          add("deployments", id,
              fmt::format(R"({},"percent":{},"shadow":{},"answered":{},"failed":{},"history":{})", version,
                          percent, all == &served.shadows, host->counts().answered.load(),
                          host->counts().failed.load(), host->traffic().take_sample()));
          if (!host->has_tokens()) continue;
          Host::Load load = host->load();
          add("language_models", id,
              fmt::format(R"({},"running":{},"waiting":{},{})", version, load.running, load.waiting,
                          host->tokens().describe()));
        }
      }
    }
  }
  for (const auto& [id, fields] : describe_key_usage()) add("key_usage", id, fields);
  for (const auto& [board, key] : gone) telemetry::show(board, key, "");
}

}  // namespace troupe::serve
