// User types on the wire: cereal's serialization functions over our buffers, and Boost.PFR so that a plain
// aggregate needs none. Both sides run the same executable (checked when they connect), so values lie in
// memory order.
#pragma once

#include <cereal/cereal.hpp>
#include <cereal/types/array.hpp>
#include <cereal/types/chrono.hpp>
#include <cereal/types/deque.hpp>
#include <cereal/types/functional.hpp>
#include <cereal/types/map.hpp>
#include <cereal/types/memory.hpp>
#include <cereal/types/optional.hpp>
#include <cereal/types/set.hpp>
#include <cereal/types/stack.hpp>
#include <cereal/types/string.hpp>
#include <cereal/types/tuple.hpp>
#include <cereal/types/unordered_map.hpp>
#include <cereal/types/unordered_set.hpp>
#include <cereal/types/utility.hpp>
#include <cereal/types/variant.hpp>
#include <cereal/types/vector.hpp>
#include <type_traits>

#include "core/codec/buffer.h"
#include "core/codec/fields.h"
#include "core/codec/rare_types.h"

namespace troupe {

class OutArchive : public cereal::OutputArchive<OutArchive, cereal::AllowEmptyClassElision> {
 public:
  explicit OutArchive(Writer& to);
  ~OutArchive() noexcept override;
  void bytes(const void* data, std::size_t size) { to_.append(data, size); }
  Writer& writer() { return to_; }
  // cereal asks here for the number of what a shared_ptr holds.
  template <class P>
  std::uint32_t registerSharedPointer(const P& pointer) {
    if (pointer) to_.note_shared();
    return OutputArchive::registerSharedPointer(pointer);
  }

 private:
  Writer& to_;
};

template <class T>
void decode(Reader& from, T& value);

class InArchive : public cereal::InputArchive<InArchive, cereal::AllowEmptyClassElision> {
 public:
  explicit InArchive(Reader& from);
  ~InArchive() noexcept override;
  void bytes(void* data, std::size_t size) { from_.read(data, size); }
  template <class T>
  void number(T& value) {
    decode(from_, value);
  }
  std::size_t remaining() const { return from_.remaining(); }
  Reader& reader() { return from_; }

  // A size beyond what is left in the message is a lie: refuse it before memory is taken for it.
  void check_size(std::uint64_t size) {
    if (size > remaining()) check_empty_elements(size);
    has_empty_elements_ = false;
  }
  void expect_empty_elements() { has_empty_elements_ = true; }  // in the next container: they take no bytes

 private:
  void check_empty_elements(std::uint64_t size);

  Reader& from_;
  bool has_empty_elements_ = false;
  std::uint32_t empty_elements_ = 0;  // so far
};

// An archive that nobody writes serialization for: tells what a type brings along by itself.
class ProbeArchive : public cereal::OutputArchive<ProbeArchive, cereal::AllowEmptyClassElision> {
 public:
  ProbeArchive() = delete;
};

template <class T>
inline constexpr bool brings_serialization =
    cereal::traits::has_member_serialize<T, ProbeArchive>::value ||
    cereal::traits::has_non_member_serialize<T, ProbeArchive>::value ||
    cereal::traits::has_member_save<T, ProbeArchive>::value ||
    cereal::traits::has_non_member_save<T, ProbeArchive>::value ||
    cereal::traits::has_member_save_minimal<T, ProbeArchive>::value ||
    cereal::traits::has_non_member_save_minimal<T, ProbeArchive>::value;

template <class Archive>
inline constexpr bool is_our_archive =
    std::is_same_v<Archive, OutArchive> || std::is_same_v<Archive, InArchive>;

template <class Archive, class T>
concept PlainAggregate = is_our_archive<Archive> && std::is_aggregate_v<T> && !std::is_array_v<T> &&
                         !std::is_empty_v<T> && !std::is_union_v<T> && !brings_serialization<T>;

template <class T>
concept HoldsEmptyElements =
    std::is_class_v<typename T::allocator_type> && std::is_empty_v<typename T::value_type>;

// Throws InvalidArgument when a value is nested so deeply that the thread's stack is about to end.
void expect_stack();

// cereal calls it before each value. An archive lies on the stack, so its distance tells how deep this is.
template <class Archive, class T>
requires is_our_archive<Archive> && std::is_class_v<T>
void prologue(Archive& archive, const T&) {
  constexpr std::uintptr_t kHarmless = 4096;
  auto here = reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0));
  if (reinterpret_cast<std::uintptr_t>(&archive) + kHarmless - here > 2 * kHarmless) expect_stack();
  if constexpr (std::is_same_v<Archive, InArchive> && HoldsEmptyElements<T>) archive.expect_empty_elements();
}

// As cereal writes it, without the cost of making an archive.
void encode_text(Writer& to, const std::string& text);
void decode_text(Reader& from, std::string& text);

template <class T>
void encode(Writer& to, const T& value) {
  if constexpr (std::is_arithmetic_v<T> || std::is_enum_v<T>) {
    to.append(&value, sizeof value);
  } else if constexpr (std::is_same_v<T, std::string>) {
    encode_text(to, value);
  } else {
    OutArchive archive(to);
    archive(value);
  }
}

// A byte that is no bool must not become one.
inline void read_bool(Reader& from, bool& value) {
  std::uint8_t byte = 0;
  from.read(&byte, 1);
  if (byte > 1) throw DecodeError("a message contains an invalid bool value");
  value = byte != 0;
}

template <class T>
void decode(Reader& from, T& value) {
  if constexpr (std::is_same_v<T, bool>) {
    read_bool(from, value);
  } else if constexpr (std::is_arithmetic_v<T> || std::is_enum_v<T>) {
    from.read(&value, sizeof value);
  } else if constexpr (std::is_same_v<T, std::string>) {
    decode_text(from, value);
  } else {
    InArchive archive(from);
    archive(value);
  }
}

}  // namespace troupe

namespace cereal {

// Or each file that includes this would have code for making and ending the table of polymorphic types.
// Not the whole class: its lock depends on the program's CEREAL_THREAD_SAFE.
extern template detail::PolymorphicCasters& detail::StaticObject<detail::PolymorphicCasters>::instance;

template <class T>
requires std::is_arithmetic_v<T>
void CEREAL_SAVE_FUNCTION_NAME(troupe::OutArchive& archive, const T& value) {
  archive.bytes(&value, sizeof value);
}

template <class T>
requires std::is_arithmetic_v<T>
void CEREAL_LOAD_FUNCTION_NAME(troupe::InArchive& archive, T& value) { archive.number(value); }

template <class T>
void CEREAL_SERIALIZE_FUNCTION_NAME(troupe::OutArchive& archive, NameValuePair<T>& pair) {
  archive(pair.value);
}

template <class T>
void CEREAL_SERIALIZE_FUNCTION_NAME(troupe::InArchive& archive, NameValuePair<T>& pair) {
  archive(pair.value);
}

template <class T>
void CEREAL_SERIALIZE_FUNCTION_NAME(troupe::OutArchive& archive, SizeTag<T>& tag) {
  archive(tag.size);
}

template <class T>
void CEREAL_SERIALIZE_FUNCTION_NAME(troupe::InArchive& archive, SizeTag<T>& tag) {
  archive(tag.size);
  archive.check_size(tag.size);
}

template <class T>
void CEREAL_SAVE_FUNCTION_NAME(troupe::OutArchive& archive, const BinaryData<T>& data) {
  archive.bytes(data.data, static_cast<std::size_t>(data.size));
}

template <class T>
void CEREAL_LOAD_FUNCTION_NAME(troupe::InArchive& archive, BinaryData<T>& data) {
  if constexpr (std::is_same_v<std::remove_pointer_t<std::remove_reference_t<T>>, bool>) {
    auto* bools = static_cast<bool*>(data.data);
    for (std::uint64_t i = 0; i < data.size; ++i) archive.number(bools[i]);
  } else {
    archive.bytes(data.data, static_cast<std::size_t>(data.size));
  }
}

template <class Archive, class T>
requires troupe::PlainAggregate<Archive, T>
void CEREAL_SERIALIZE_FUNCTION_NAME(Archive& archive, T& value) {
  troupe::for_each_field(value, [&](auto& field) { archive(field); });
}

}  // namespace cereal

CEREAL_REGISTER_ARCHIVE(troupe::OutArchive)
CEREAL_REGISTER_ARCHIVE(troupe::InArchive)
CEREAL_SETUP_ARCHIVE_TRAITS(troupe::InArchive, troupe::OutArchive)
