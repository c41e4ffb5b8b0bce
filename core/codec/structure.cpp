#include "core/codec/structure.h"

namespace troupe {

void Structure::note(member_names::Type type) {
  if (!type.members.empty()) names_[static_cast<std::uint32_t>(text_.size())] = std::move(type);
}

bool Structure::enter(const void* aggregate) {
  auto known = std::find(open_.begin(), open_.end(), aggregate);
  if (known != open_.end()) {
    text_ += "the same " + std::to_string(open_.end() - known) + " up";
    return false;
  }
  open_.push_back(aggregate);
  return true;
}

void Structure::leave() { open_.pop_back(); }

}  // namespace troupe
