#include "core/codec/archive.h"

#include <fmt/core.h>

#include "core/base/throws_error.h"
#include "core/os/stack.h"

template cereal::detail::PolymorphicCasters&
    cereal::detail::StaticObject<cereal::detail::PolymorphicCasters>::instance;

namespace troupe {

OutArchive::OutArchive(Writer& to) : OutputArchive(this), to_(to) {}
OutArchive::~OutArchive() noexcept = default;

InArchive::InArchive(Reader& from) : InputArchive(this), from_(from) {}
InArchive::~InArchive() noexcept = default;

void InArchive::check_empty_elements(std::uint64_t size) {
  constexpr std::uint64_t kMax = std::uint64_t{1} << 24;
  if (!has_empty_elements_) throw DecodeError("a container's element count exceeds the remaining bytes");
  if (size > kMax - empty_elements_)
    throw DecodeError(
        fmt::format("a value has more than {} elements of an empty type; pass their count instead", kMax));
  empty_elements_ += static_cast<std::uint32_t>(size);
}

void expect_stack() {
  if (!stack_is_nearly_full()) return;
  throw ThrowsError(
      Error(ErrorKind::invalid_argument,
            "a value is nested too deeply for the thread's stack; pass its parts in a flat container"));
}

void encode_text(Writer& to, const std::string& text) {
  encode(to, cereal::size_type{text.size()});
  to.append(text.data(), text.size());
}

void decode_text(Reader& from, std::string& text) {
  cereal::size_type size = 0;
  decode(from, size);
  if (size > from.remaining()) throw DecodeError("a container's element count exceeds the remaining bytes");
  text.resize(size);
  from.read(text.data(), size);
}

}  // namespace troupe
