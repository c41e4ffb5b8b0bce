#include "core/codec/structure.h"

namespace troupe {

void Structure::note(member_names::Type type) {
  if (!type.members.empty()) names_[static_cast<std::uint32_t>(text_.size())] = std::move(type);
}

std::vector<const void*>& Structure::open_aggregates() {
  thread_local std::vector<const void*> open;
  return open;
}

bool Structure::enter(const void* aggregate) {
  std::vector<const void*>& open = open_aggregates();
  auto known = std::find(open.begin(), open.end(), aggregate);
  if (known != open.end()) {
    text_ += "the same " + std::to_string(open.end() - known) + " up";
    return false;
  }
  open.push_back(aggregate);
  return true;
}

void Structure::leave() { open_aggregates().pop_back(); }

}  // namespace troupe
