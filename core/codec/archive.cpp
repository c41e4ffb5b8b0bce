#include "core/codec/archive.h"

#include <fmt/core.h>

#include <cereal/details/util.hpp>
#include <cstring>
#include <limits>
#include <unordered_map>

#include "core/base/throws_error.h"
#include "core/os/stack.h"

template cereal::detail::PolymorphicCasters&
    cereal::detail::StaticObject<cereal::detail::PolymorphicCasters>::instance;

namespace troupe {

namespace codec_internal {

// Numbers the objects that the shared pointers of one value, or of one snapshot, refer to.
class SharedObjects {
 public:
  // Sets the highest bit of the number for a new object, as cereal expects.
  std::uint32_t add(std::shared_ptr<const void> pointer, std::size_t size, const std::type_info& type,
                    bool is_weak) {
    auto [first, end] = objects_.equal_range(pointer.get());
    for (auto at = first; at != end; ++at) {
      // A base class or a first member has the address of the whole object, but cannot stand for it.
      Object& known = at->second;
      if (*known.type != type && known.size <= size) continue;
      known.is_owned = known.is_owned || !is_weak;
      return known.number;
    }
    auto number = static_cast<std::uint32_t>(objects_.size() + 1);
    const void* address = pointer.get();
    objects_.emplace(address, Object{std::move(pointer), &type, size, number, !is_weak});
    return number | cereal::detail::msb_32bit;
  }

  const std::type_info* find_unowned() const {
    for (const auto& [address, object] : objects_)
      if (!object.is_owned) return object.type;
    return nullptr;
  }

 private:
  struct Object {
    std::shared_ptr<const void> pointer;  // Keeps the address from being reused.
    const std::type_info* type;
    std::size_t size;
    std::uint32_t number;
    bool is_owned;
  };
  std::unordered_multimap<const void*, Object> objects_;
};

void throw_sliced(const std::type_info& actual, const std::type_info& declared) {
  throw ThrowsError(
      Error(ErrorKind::invalid_argument,
            fmt::format("an object of type {0} would arrive as its base class {1}; pass it as a {0}, or in a "
                        "smart pointer after CEREAL_REGISTER_TYPE({0})",
                        cereal::util::demangle(actual.name()), cereal::util::demangle(declared.name()))));
}

}  // namespace codec_internal

OutArchive::OutArchive(Writer& to) : OutputArchive(this), to_(to) {}
OutArchive::~OutArchive() noexcept { delete shared_; }

std::uint32_t OutArchive::number_of(const std::shared_ptr<const void>& pointer, std::size_t size,
                                    const std::type_info& type) {
  bool is_weak = std::exchange(is_next_weak_, false);
  if (!pointer) return 0;
  to_.note_shared();
  if (codec_internal::LayoutRecorder* recorder = to_.recorder()) {
    auto& objects = recorder->shared_objects();
    if (!objects) objects = std::make_shared<codec_internal::SharedObjects>();
    return objects->add(pointer, size, type, is_weak);
  }
  if (shared_ == nullptr) shared_ = new codec_internal::SharedObjects;
  return shared_->add(pointer, size, type, is_weak);
}

void codec_internal::check_owners(const SharedObjects& objects) {
  const std::type_info* type = objects.find_unowned();
  if (type == nullptr) return;
  throw ThrowsError(Error(
      ErrorKind::invalid_argument,
      fmt::format("a std::weak_ptr to {} would arrive expired, because the value has no std::shared_ptr "
                  "to that object; include one, or reset the weak pointer",
                  cereal::util::demangle(type->name()))));
}

InArchive::InArchive(Reader& from) : InputArchive(this), from_(from) {}
InArchive::~InArchive() noexcept = default;

void InArchive::registerSharedPointer(std::uint32_t number, const std::shared_ptr<void>& object) {
  number &= ~static_cast<std::uint32_t>(cereal::detail::msb_32bit);
  shared_[number] = object;
  if (from_.checker() != nullptr) from_.checker()->shared_objects()[number] = object;
}

// Releases before 0.5 numbered each value of a snapshot separately, so this value's own objects come first.
std::shared_ptr<void> InArchive::getSharedPointer(std::uint32_t number) {
  if (number == 0) return nullptr;
  for (const auto* objects :
       {&shared_, from_.checker() != nullptr ? &from_.checker()->shared_objects() : &shared_})
    if (auto found = objects->find(number); found != objects->end()) return found->second;
  throw DecodeError("a shared pointer refers to an object that has not been decoded");
}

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

void codec_internal::write_long_double(Writer& to, long double value) {
  constexpr bool kIsExtended = std::numeric_limits<long double>::digits == 64;  // The 80-bit format of x86.
  char bytes[sizeof value] = {};
  std::memcpy(bytes, &value, kIsExtended ? 10 : sizeof value);
  to.append(bytes, sizeof bytes);
}

void encode_text(Writer& to, const std::string& text) {
  codec_internal::write(to, cereal::size_type{text.size()});
  to.append(text.data(), text.size());
}

void decode_text(Reader& from, std::string& text) {
  cereal::size_type size = 0;
  codec_internal::read(from, size);
  if (size > from.remaining()) throw DecodeError("a container's element count exceeds the remaining bytes");
  text.resize(size);
  from.read(text.data(), size);
}

}  // namespace troupe
