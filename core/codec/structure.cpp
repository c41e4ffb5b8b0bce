#include "core/codec/structure.h"

#include <string_view>

namespace troupe {

// "static const char* troupe::Structure::function() [with T = troupe::Tensor]"
std::string type_in(const char* function) {
  std::string_view text = function;
  auto from = text.find("T = "), to = text.rfind(']');
  if (from == text.npos || to == text.npos || to < from) return function;
  return std::string(text.substr(from + 4, to - from - 4));
}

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
