// The header and the trailer of a constructor's stored arguments (troupe/detail/table_of.h).
#include <fmt/core.h>

#include "core/base/log.h"
#include "troupe/detail/table_of.h"

namespace troupe::detail {

std::string begin_shared_arguments(Writer& args, const std::string& structure,
                                   const member_names::Types& names) {
  std::string trailer = names.empty() ? "" : member_names::encode_lists({&names});
  if (trailer.size() >= kByStructure) {
    log(Level::warning, fmt::format("the field and enumerator names of a constructor's parameters take {} "
                                    "bytes and the limit is {}, so later builds do not check their order",
                                    trailer.size(), kByStructure - 1));
    trailer.clear();
  }
  encode(args, static_cast<std::uint16_t>(kByStructure | trailer.size()));
  encode(args, structure);
  return trailer;
}

WantedConstructor::WantedConstructor(Reader& args) {
  decode(args, number);
  if ((number & kByStructure) == 0) return;
  decode(args, structure);
  names.resize(number - kByStructure);
  args.read_back(names.data(), names.size());
}

WantedConstructor::~WantedConstructor() = default;

void WantedConstructor::check_names(const member_names::Types& here) const {
  if (names.empty()) return;
  for (const member_names::Types& stored : member_names::decode_lists(names)) {
    std::string conflict =
        member_names::find_conflict(stored, here, "the build that spawned the actor", "this one");
    if (!conflict.empty()) throw DecodeError("its stored arguments cannot be read: " + conflict);
  }
}

}  // namespace troupe::detail
