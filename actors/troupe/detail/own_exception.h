// Transfers an exception of a user's type by its own serialization if it has one, or else by what().
#pragma once

#include <string>
#include <type_traits>

#include "core/codec/archive.h"
#include "runtime/call/own_exceptions.h"

namespace troupe::detail {

template <class E>
struct OwnExceptionOf {
  static constexpr bool kEncoded = brings_serialization<E> && std::is_default_constructible_v<E>;
  static_assert(kEncoded || std::is_constructible_v<E, const std::string&>,
                "a registered exception needs a constructor from std::string, or its own serialization and "
                "a default constructor");

  static std::string save() {
    std::string held;
    try {
      throw;
    } catch (const E& exception) {
      if constexpr (kEncoded) {
        Writer to;
        encode(to, exception);
        held.assign(reinterpret_cast<const char*>(to.bytes().data()), to.size());
      } else {
        const auto& text = exception.what();
        if constexpr (std::is_pointer_v<std::decay_t<decltype(text)>>)
          held = text != nullptr ? text : "";
        else
          held = text;
      }
    }
    return held;
  }
  static void raise(const std::string& held) {
    if constexpr (kEncoded) {
      E exception;
      Reader from(std::as_bytes(std::span(held)));
      decode(from, exception);
      throw exception;
    } else {
      throw E(held);
    }
  }
  static constexpr OwnException entry() { return {&typeid(E), &save, &raise}; }
};

}  // namespace troupe::detail
