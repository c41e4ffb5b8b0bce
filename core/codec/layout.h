#pragma once
#include <functional>
#include <string>
#include "core/codec/buffer.h"
namespace troupe {
inline std::string save_with_layout(Writer& to, const std::function<void(Writer&)>& save) {
  save(to);
  return {};
}
inline void load_with_layout(Reader& from, std::string_view, const std::function<void(Reader&)>& load) {
  load(from);
}
}  // namespace troupe
