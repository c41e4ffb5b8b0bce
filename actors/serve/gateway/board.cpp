#include "actors/serve/gateway/board.h"

namespace troupe::serve {

void Board::show(const Table& table, const std::string& address) {
  auto now = std::chrono::steady_clock::now();
  if (now < due_) return;
  due_ = now + std::chrono::seconds(1);
  std::set<std::string> gone = std::exchange(shown_, {});
  for (const auto& [name, served] : table.served) {
    for (const auto* all : {&served.versions, &served.shadows}) {
      for (const auto& [host, number, percent] : *all) {
        std::string key = name + " " + std::to_string(number) + " " + gateway_;
        if (!shown_.insert(key).second) continue;  // its own shadow
        gone.erase(key);
        telemetry::show("deployments", key,
                        "{\"name\":" + telemetry::quote(name) + ",\"version\":" + std::to_string(number) +
                            ",\"percent\":" + std::to_string(percent) +
                            ",\"shadow\":" + (all == &served.shadows ? "true" : "false") + ",\"address\":" +
                            telemetry::quote(address) + ",\"replicas\":" + std::to_string(host->replicas()) +
                            ",\"answered\":" + std::to_string(host->counts().answered) +
                            ",\"failed\":" + std::to_string(host->counts().failed) +
                            ",\"history\":" + host->traffic().look() + "}");
      }
    }
  }
  for (const std::string& key : gone) telemetry::show("deployments", key, "");
}

}  // namespace troupe::serve
