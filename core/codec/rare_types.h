// Serializes rarely used standard types without including their headers, which every program would have to
// compile. The types are recognized by name. The encoding matches that of cereal's own functions, which take
// precedence if a program includes them. Pure and thread-safe.
#pragma once

#include <cereal/cereal.hpp>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <sstream>
#include <string_view>
#include <utility>

#include "core/codec/buffer.h"
#include "core/codec/serializers.h"

namespace troupe::rare_types {

// Also matches types in the standard library's inline namespaces.
template <class T>
constexpr bool is_std(std::string_view name) {
  std::string_view own = __PRETTY_FUNCTION__;
  own = own.substr(own.find("T = ") + 4);
  own = own.substr(0, own.find_first_of("<;]"));
  return own.starts_with("std::") && own.ends_with(name);
}

// A member is tested first, because that rejects most types faster.
template <class T>
concept Complex = requires(const T& value) { value.imag(); } && is_std<T>("::complex");
template <class T>
concept Bitset = requires(const T& value) { value.none(); } && is_std<T>("::bitset");
template <class T>
concept List =
    requires(T& value) { value.reverse(); } && (is_std<T>("::list") || is_std<T>("::forward_list"));
template <class T>
concept Queue =
    requires { typename T::container_type; } && (is_std<T>("::queue") || is_std<T>("::priority_queue"));
template <class T>
concept Any = Complex<T> || Bitset<T> || List<T> || Queue<T>;

// cereal has no functions for a path, so programs may have their own.
template <class T>
concept Path =
    requires(const T& value) { value.native(); } && is_std<T>("::path") && !brings_serialization<T>;

// Nor has it any for the engines of <random>, whose text form the standard specifies.
template <class T>
concept RandomEngine =
    requires(T& value) { value.discard(1); } && is_std<T>("_engine") && !brings_serialization<T>;

// A program may define its own serialization.
template <class T, class Archive>
concept LeftToUs = !cereal::traits::has_non_member_serialize<T, Archive>::value;

// The standard specifies the protected members of a queue, so a derived class can access them.
template <class T>
struct Opened : T {
  template <class Archive, class Q>
  static void pass(Archive& archive, Q& queue) {
    if constexpr (requires { typename T::value_compare; }) archive(queue.*&Opened::comp);
    archive(queue.*&Opened::c);
  }
};

inline constexpr std::uint8_t kPackedBits = 3;  // cereal's tag for 8 bits per byte, most significant first.

}  // namespace troupe::rare_types

namespace cereal {

template <std::same_as<troupe::OutArchive> Archive, troupe::rare_types::Any T>
  requires troupe::rare_types::LeftToUs<T, Archive>
void CEREAL_SAVE_FUNCTION_NAME(Archive& archive, const T& value) {
  if constexpr (troupe::rare_types::Complex<T>) {
    archive(value.real(), value.imag());
  } else if constexpr (troupe::rare_types::List<T>) {
    archive(make_size_tag(static_cast<size_type>(std::distance(value.begin(), value.end()))));
    for (const auto& element : value) archive(element);
  } else if constexpr (troupe::rare_types::Queue<T>) {
    troupe::rare_types::Opened<T>::pass(archive, value);
  } else {
    archive(troupe::rare_types::kPackedBits);
    std::uint8_t eight = 0;
    for (std::size_t i = 0; i < value.size(); ++i) {
      if (value[i]) eight |= 0x80U >> i % 8;
      if (i % 8 == 7 || i + 1 == value.size()) archive(std::exchange(eight, 0));
    }
  }
}

template <std::same_as<troupe::InArchive> Archive, troupe::rare_types::Any T>
  requires troupe::rare_types::LeftToUs<T, Archive>
void CEREAL_LOAD_FUNCTION_NAME(Archive& archive, T& value) {
  if constexpr (troupe::rare_types::Complex<T>) {
    typename T::value_type real{}, imag{};
    archive(real, imag);
    value = {real, imag};
  } else if constexpr (troupe::rare_types::List<T>) {
    size_type size = 0;
    archive(make_size_tag(size));
    value.resize(size);
    for (auto& element : value) archive(element);
  } else if constexpr (troupe::rare_types::Queue<T>) {
    troupe::rare_types::Opened<T>::pass(archive, value);
  } else {
    std::uint8_t eight = 0;
    archive(eight);
    if (eight != troupe::rare_types::kPackedBits)
      throw troupe::DecodeError("a message contains an invalid bitset");
    for (std::size_t i = 0; i < value.size(); ++i) {
      if (i % 8 == 0) archive(eight);
      value[i] = (eight & 0x80U >> i % 8) != 0;
    }
  }
}

template <std::same_as<troupe::OutArchive> Archive, troupe::rare_types::Path T>
void CEREAL_SAVE_FUNCTION_NAME(Archive& archive, const T& path) {
  archive(path.native());
}

template <std::same_as<troupe::InArchive> Archive, troupe::rare_types::Path T>
void CEREAL_LOAD_FUNCTION_NAME(Archive& archive, T& path) {
  typename T::string_type text;
  archive(text);
  path = std::move(text);
}

template <std::same_as<troupe::OutArchive> Archive, troupe::rare_types::RandomEngine T>
void CEREAL_SAVE_FUNCTION_NAME(Archive& archive, const T& engine) {
  std::ostringstream text;
  text.imbue(std::locale::classic());
  text << engine;
  archive(text.str());
}

template <std::same_as<troupe::InArchive> Archive, troupe::rare_types::RandomEngine T>
void CEREAL_LOAD_FUNCTION_NAME(Archive& archive, T& engine) {
  std::string bytes;
  archive(bytes);
  std::istringstream text(bytes);
  text.imbue(std::locale::classic());
  if (!(text >> engine)) throw troupe::DecodeError("a message contains an invalid random engine");
}

}  // namespace cereal
