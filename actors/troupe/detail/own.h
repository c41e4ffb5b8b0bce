// Gives calls within a process the same value semantics as calls between processes. Memory that both actors
// would share is copied, and memory that only the sender can reach is moved.
//
// Any thread; the value belongs to the caller. Throws what encoding and decoding the type throws.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "core/codec/archive.h"
#include "core/tensor/tensor.h"

namespace troupe {

template <class T>
class Handle;
template <class T>
class ObjectRef;

namespace detail {

// Types that never share memory, or share only immutable memory.
template <class T>
inline constexpr bool shares_nothing = std::is_arithmetic_v<T> || std::is_enum_v<T> || std::is_empty_v<T>;
template <class C>
inline constexpr bool shares_nothing<std::basic_string<C>> = true;
template <class T>
inline constexpr bool shares_nothing<std::vector<T>> = shares_nothing<T>;
template <class T, std::size_t N>
inline constexpr bool shares_nothing<T[N]> = shares_nothing<T>;
template <class T>
inline constexpr bool shares_nothing<std::unique_ptr<T>> = shares_nothing<T>;
template <class T>
inline constexpr bool shares_nothing<std::optional<T>> = shares_nothing<T>;
template <class... T>
inline constexpr bool shares_nothing<std::tuple<T...>> = (shares_nothing<T> && ...);
template <class T>
inline constexpr bool shares_nothing<Handle<T>> = true;
template <class T>
inline constexpr bool shares_nothing<ObjectRef<T>> = true;

// Replaces the value with the result of encoding and decoding it.
template <class T>
void own_by_copy(T& value) {
  Writer encoded;
  codec_internal::write(encoded, value);
  Reader reader(encoded.bytes(), encoded.attachments());
  static_assert(codec_internal::can_create<T>());
  T copy{};
  codec_internal::read(reader, copy);
  value = std::move(copy);
}

// NOLINTBEGIN(bugprone-branch-clone): the order of the conditions matters.
// Walks a value, and owns its tensors. It counts the other parts that share memory, or copies each of them.
class SharingParts {
 public:
  explicit SharingParts(bool copies) : copies_(copies) {}
  std::size_t count() const { return count_; }

  template <class T>
  void visit(T& value) {
    using codec_internal::Form;
    if constexpr (shares_nothing<T>) {
      // There is nothing to copy.
    } else if constexpr (std::is_same_v<T, Tensor>) {
      value = std::move(value).own();
    } else if constexpr (!codec_internal::accepts<std::remove_cv_t<T>, InArchive>()) {
      // The program does not compile.
    } else if constexpr (codec_internal::Encoding<T>::kForm == Form::structure) {
      expect_stack();
      for_each_field(value, [this](auto& field) { this->visit(field); });
    } else if constexpr (codec_internal::IsStandard<T> && requires { visit_parts(value); }) {
      visit_parts(value);
    } else {
      Writer survey = Writer::survey();
      codec_internal::write(survey, value);
      if (!survey.met_shared()) return;
      ++count_;
      if (copies_) own_by_copy(value);
    }
  }

 private:
  template <class T>
  void visit_parts(std::vector<T>& values) {
    for (T& value : values) visit(value);
  }
  template <class T, std::size_t N>
  void visit_parts(T (&values)[N]) {
    for (T& value : values) visit(value);
  }
  template <class T>
  void visit_parts(std::optional<T>& value) {
    if (value) visit(*value);
  }
  template <class T>
    requires(!std::is_polymorphic_v<T> && std::is_default_constructible_v<T> && std::is_move_assignable_v<T>)
  void visit_parts(std::unique_ptr<T>& value) {
    if (value) visit(*value);
  }
  template <class A, class B>
  void visit_parts(std::pair<A, B>& pair) {
    visit(pair.first);
    visit(pair.second);
  }
  template <class... T>
  void visit_parts(std::tuple<T...>& values) {
    std::apply([this](auto&... value) { (this->visit(value), ...); }, values);
  }
  template <class... T>
  void visit_parts(std::variant<T...>& value) {
    std::visit([this](auto& held) { this->visit(held); }, value);
  }

  bool copies_;
  std::size_t count_ = 0;
};
// NOLINTEND(bugprone-branch-clone)

template <class T>
void own(T& value) {
  if constexpr (!shares_nothing<T>) {
    SharingParts found(false);
    found.visit(value);
    if (found.count() == 0) return;
    // Several parts may point to one object, which only a copy of the whole value preserves.
    if constexpr (!std::is_same_v<T, Tensor> && std::is_move_assignable_v<T>)
      if (found.count() > 1) return own_by_copy(value);
    SharingParts(true).visit(value);
  }
}

// Each argument of a call is a value of its own, as it is between processes.
template <class... T>
void own_each(std::tuple<T...>& arguments) {
  if constexpr (!shares_nothing<std::tuple<T...>>)
    std::apply([](auto&... argument) { (own(argument), ...); }, arguments);
}

}  // namespace detail
}  // namespace troupe
