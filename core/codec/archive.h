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
#include <typeinfo>

#include "core/codec/buffer.h"
#include "core/codec/fields.h"
#include "core/codec/layout_hooks.h"
#include "core/codec/rare_types.h"
#include "core/codec/refusals.h"
#include "core/codec/shape.h"

namespace troupe {

namespace codec_internal {

// Like encode() and decode(), for values that are never recorded in the layout of a snapshot.
template <class T>
void write(Writer& to, const T& value);
template <class T>
void read(Reader& from, T& value);

// Throws InvalidArgument if only weak pointers led to an object, because they would arrive expired.
void check_owners(const SharedObjects& objects);

}  // namespace codec_internal

class OutArchive : public cereal::OutputArchive<OutArchive, cereal::AllowEmptyClassElision> {
 public:
  explicit OutArchive(Writer& to);
  OutArchive(const OutArchive&) = delete;
  ~OutArchive() noexcept override;
  void bytes(const void* data, std::size_t size) { to_.append(data, size); }
  Writer& writer() { return to_; }
  // cereal asks here for the number of what a shared_ptr holds.
  template <class P>
  std::uint32_t registerSharedPointer(const P& pointer) {
    return number_of(pointer, sizeof(typename P::element_type), typeid(typename P::element_type));
  }
  void expect_weak_pointer() { is_next_weak_ = true; }
  void finish() const {
    if (shared_ != nullptr && !to_.surveys()) codec_internal::check_owners(*shared_);
  }

 private:
  std::uint32_t number_of(const std::shared_ptr<const void>& pointer, std::size_t size,
                          const std::type_info& type);

  Writer& to_;
  codec_internal::SharedObjects* shared_ = nullptr;  // owned
  bool is_next_weak_ = false;
};

class InArchive : public cereal::InputArchive<InArchive, cereal::AllowEmptyClassElision> {
 public:
  explicit InArchive(Reader& from);
  ~InArchive() noexcept override;
  void bytes(void* data, std::size_t size) { from_.read(data, size); }
  template <class T>
  void number(T& value) {
    codec_internal::read(from_, value);
  }
  std::size_t remaining() const { return from_.remaining(); }
  Reader& reader() { return from_; }
  // These hide cereal's functions. In a snapshot, a pointer may refer to an object of an earlier value.
  void registerSharedPointer(std::uint32_t number, const std::shared_ptr<void>& object);
  std::shared_ptr<void> getSharedPointer(std::uint32_t number);

  // A size beyond what is left in the message is a lie: refuse it before memory is taken for it.
  void check_size(std::uint64_t size) {
    if (size > remaining()) check_empty_elements(size);
    has_empty_elements_ = false;
  }
  void expect_empty_elements() { has_empty_elements_ = true; }  // in the next container: they take no bytes

 private:
  void check_empty_elements(std::uint64_t size);

  Reader& from_;
  std::unordered_map<std::uint32_t, std::shared_ptr<void>> shared_;
  bool has_empty_elements_ = false;
  std::uint32_t empty_elements_ = 0;  // so far
};

template <class T>
concept HoldsEmptyElements =
    std::is_class_v<typename T::allocator_type> && std::is_empty_v<typename T::value_type>;

// Throws InvalidArgument when a value is nested so deeply that the thread's stack is about to end.
void expect_stack();

// cereal calls it before each value. An archive lies on the stack, so its distance tells how deep this is.
template <class Archive, class T>
  requires is_our_archive<Archive> && (!std::is_arithmetic_v<T>)
void prologue(Archive& archive, [[maybe_unused]] const T& value) {
  if constexpr (codec_internal::accepts<T, Archive>() && std::is_class_v<T>) {
    constexpr std::uintptr_t kHarmless = 4096;
    auto here = reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0));
    if (reinterpret_cast<std::uintptr_t>(&archive) + kHarmless - here > 2 * kHarmless) expect_stack();
    if constexpr (std::is_same_v<Archive, InArchive> && HoldsEmptyElements<T>)
      archive.expect_empty_elements();
    if constexpr (std::is_same_v<Archive, OutArchive> && codec_internal::is_weak_pointer<T>)
      if (!value.expired()) archive.expect_weak_pointer();
    if constexpr (std::is_same_v<Archive, OutArchive> && requires { typename T::hasher; })
      archive.writer().note_unordered();
  }
}

// As cereal writes it, without the cost of making an archive.
void encode_text(Writer& to, const std::string& text);
void decode_text(Reader& from, std::string& text);

// A byte that is no bool must not become one.
inline void read_bool(Reader& from, bool& value) {
  std::uint8_t byte = 0;
  from.read(&byte, 1);
  if (byte > 1) throw DecodeError("a message contains an invalid bool value");
  value = byte != 0;
}

namespace codec_internal {

[[noreturn]] void throw_sliced(const std::type_info& actual, const std::type_info& declared);

// Throws InvalidArgument if the value is only the base class of an object.
template <class T>
void expect_complete_object(const T& value) {
  if constexpr (std::is_polymorphic_v<T>)
    if (typeid(value) != typeid(T)) throw_sliced(typeid(value), typeid(T));
}

// Writes zeros for its padding, so that equal values have equal bytes.
void write_long_double(Writer& to, long double value);

template <class T>
void write(Writer& to, const T& value) {
  if constexpr (std::is_same_v<T, long double>) {
    write_long_double(to, value);
  } else if constexpr (std::is_arithmetic_v<T> || std::is_enum_v<T>) {
    to.append(&value, sizeof value);
  } else if constexpr (std::is_same_v<T, std::string>) {
    encode_text(to, value);
  } else if constexpr (accepts<T, OutArchive>()) {
    if constexpr (std::is_polymorphic_v<T>) expect_complete_object(value);
    OutArchive archive(to);
    archive(value);
    archive.finish();
  }
}

template <class T>
void read(Reader& from, T& value) {
  if constexpr (std::is_same_v<T, bool>) {
    read_bool(from, value);
  } else if constexpr (std::is_arithmetic_v<T> || std::is_enum_v<T>) {
    from.read(&value, sizeof value);
  } else if constexpr (std::is_same_v<T, std::string>) {
    decode_text(from, value);
  } else if constexpr (accepts<T, InArchive>()) {
    InArchive archive(from);
    archive(value);
  }
}

// As archive(field), without the cost of compiling cereal's dispatch for numbers and strings.
template <class T>
void pass_field(OutArchive& archive, T& field) {
  if constexpr (std::is_arithmetic_v<T> || std::is_same_v<T, std::string>)
    write(archive.writer(), field);
  else if constexpr (accepts<std::remove_cv_t<T>, OutArchive>())
    archive(field);
}
template <class T>
void pass_field(InArchive& archive, T& field) {
  if constexpr (std::is_arithmetic_v<T> || std::is_same_v<T, std::string>)
    read(archive.reader(), field);
  else if constexpr (accepts<std::remove_cv_t<T>, InArchive>())
    archive(field);
}

template <class Archive>
struct PassFields {
  Archive& archive;
  template <class... Field>
  void operator()(Field&... field) const {
    (pass_field(archive, field), ...);
  }
};

template <class T>
void assign_field(T& field, T& initial) {
  if constexpr (std::is_array_v<T>) {
    for (std::size_t i = 0; i < std::extent_v<T>; ++i) assign_field(field[i], initial[i]);
  } else if constexpr (std::is_move_assignable_v<T>) {
    field = static_cast<T&&>(initial);
  }
}

// Reads a struct from a snapshot that has other fields. Those that it lacks get their values from `initial`.
template <class T>
struct ReadGrown {
  InArchive& archive;
  const char* flags;  // See LayoutChecker::new_fields().
  T& initial;
  std::size_t index = 0;

  bool is_next_new() {
    if ((flags[index] & LayoutChecker::kFollowsDropped) != 0)
      archive.reader().checker()->skip_dropped_fields(&describe<T, false>, index, archive);
    return (flags[index++] & LayoutChecker::kIsNew) != 0;
  }
  template <class... Field>
  void operator()(Field&... field) {
    fields_internal::apply_to_fields(initial, [&](Field&... from) {
      ((is_next_new() ? assign_field(field, from) : pass_field(archive, field)), ...);
    });
    is_next_new();
  }
};

// Not inlined, so that only this rare case needs stack space for a second value.
template <class T>
[[gnu::noinline]] void read_grown(InArchive& archive, T& value, const char* is_new) {
  T initial = T();
  fields_internal::apply_to_fields(value, ReadGrown<T>{archive, is_new, initial});
}

// cereal inserts each element before the previous one, which reverses those with equivalent keys.
template <class Container>
void load_in_order(InArchive& archive, Container& container) {
  cereal::size_type size = 0;
  archive(cereal::make_size_tag(size));
  container.clear();
  auto last = container.end();
  for (cereal::size_type i = 0; i < size; ++i) {
    // An ordered container inserts before the hint, and an unordered one after it.
    if constexpr (requires { typename Container::key_compare; }) last = container.end();
    typename Container::key_type key{};
    if constexpr (requires { typename Container::mapped_type; }) {
      typename Container::mapped_type value{};
      archive(key, value);
      last = container.emplace_hint(last, std::move(key), std::move(value));
    } else {
      archive(key);
      last = container.emplace_hint(last, std::move(key));
    }
  }
}

}  // namespace codec_internal

template <class T>
void encode(Writer& to, const T& value) {
  codec_internal::LayoutRecorder* recorder = to.recorder();
  bool is_recorded = recorder != nullptr && recorder->begin(to.size());
  codec_internal::write(to, value);
  if (is_recorded) recorder->end(&codec_internal::describe<std::remove_cv_t<T>, true>, to.size());
}

template <class T>
void decode(Reader& from, T& value) {
  codec_internal::LayoutChecker* checker = from.checker();
  bool is_checked = checker != nullptr &&
                    checker->begin(&codec_internal::describe<std::remove_cv_t<T>, true>, from.position());
  codec_internal::read(from, value);
  if (is_checked) checker->end(from.position());
}

}  // namespace troupe

namespace cereal {

// Or each file that includes this would have code for making and ending the table of polymorphic types.
// Not the whole class: its lock depends on the program's CEREAL_THREAD_SAFE.
extern template detail::PolymorphicCasters& detail::StaticObject<detail::PolymorphicCasters>::instance;

template <class T>
  requires std::is_arithmetic_v<T>
void CEREAL_SAVE_FUNCTION_NAME(troupe::OutArchive& archive, const T& value) {
  if constexpr (std::is_same_v<T, long double>)
    troupe::codec_internal::write_long_double(archive.writer(), value);
  else
    archive.bytes(&value, sizeof value);
}

template <class T>
  requires std::is_arithmetic_v<T>
void CEREAL_LOAD_FUNCTION_NAME(troupe::InArchive& archive, T& value) {
  archive.number(value);
}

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
  using Element = std::remove_all_extents_t<std::remove_pointer_t<std::decay_t<T>>>;
  if constexpr (std::is_same_v<std::remove_cv_t<Element>, long double>) {
    const auto* numbers = static_cast<const long double*>(data.data);
    for (std::uint64_t i = 0; i < data.size / sizeof(long double); ++i)
      troupe::codec_internal::write_long_double(archive.writer(), numbers[i]);
  } else {
    archive.bytes(data.data, static_cast<std::size_t>(data.size));
  }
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

template <class K, class V, class C, class A>
void CEREAL_LOAD_FUNCTION_NAME(troupe::InArchive& archive, std::multimap<K, V, C, A>& map) {
  troupe::codec_internal::load_in_order(archive, map);
}

template <class K, class C, class A>
void CEREAL_LOAD_FUNCTION_NAME(troupe::InArchive& archive, std::multiset<K, C, A>& set) {
  troupe::codec_internal::load_in_order(archive, set);
}

template <class K, class H, class E, class A>
void CEREAL_LOAD_FUNCTION_NAME(troupe::InArchive& archive, std::unordered_multiset<K, H, E, A>& set) {
  troupe::codec_internal::load_in_order(archive, set);
}

// cereal would copy one byte from a null pointer.
template <class T>
void CEREAL_SAVE_FUNCTION_NAME(troupe::OutArchive&, const std::array<T, 0>&) {}
template <class T>
void CEREAL_LOAD_FUNCTION_NAME(troupe::InArchive&, std::array<T, 0>&) {}

template <class Archive, class T>
  requires troupe::PlainAggregate<Archive, T>
troupe::codec_internal::FieldByField CEREAL_SERIALIZE_FUNCTION_NAME(Archive& archive, T& value) {
  namespace codec = troupe::codec_internal;
  using Plain = std::remove_cv_t<T>;
  if constexpr (codec::accepts<Plain, Archive>()) {
    constexpr codec::Shape kShape = &codec::describe<Plain, false>;
    if constexpr (std::is_same_v<Archive, troupe::OutArchive>) {
      if (auto* recorder = archive.writer().recorder()) recorder->meet_struct(kShape);
    } else if (auto* checker = archive.reader().checker()) {
      if constexpr (std::is_default_constructible_v<T>) {
        if (const char* is_new = checker->new_fields(kShape)) {
          codec::read_grown(archive, value, is_new);
          return {};
        }
      } else {
        checker->new_fields(kShape);  // It refuses them.
      }
    }
    troupe::fields_internal::apply_to_fields(value, codec::PassFields<Archive>{archive});
  }
  return {};
}

}  // namespace cereal

CEREAL_REGISTER_ARCHIVE(troupe::OutArchive)
CEREAL_REGISTER_ARCHIVE(troupe::InArchive)
CEREAL_SETUP_ARCHIVE_TRAITS(troupe::InArchive, troupe::OutArchive)
