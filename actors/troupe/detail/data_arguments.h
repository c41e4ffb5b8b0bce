// Pipeline steps with arguments, which are encoded so that they reach the workers and enter the cache key.
#pragma once

#include <span>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>

#include "troupe/detail/data_chain.h"
#include "troupe/detail/method.h"

namespace troupe::data::detail {

template <class R, class Text, class... Parameters>
std::tuple<std::decay_t<Parameters>...> parameters_after_text(R (*)(Text, Parameters...));
template <auto F>
using ArgumentsOf = decltype(parameters_after_text(F));

enum class StepRole : bool { map, filter };

template <auto F, StepRole Role>
Bound bind_arguments(const std::string& encoded) {
  ArgumentsOf<F> values;
  troupe::Reader reader(std::as_bytes(std::span(encoded)));
  std::apply([&](auto&... value) { (troupe::decode(reader, value), ...); }, values);
  return [values = std::move(values)](std::string& text) {
    auto call = [&](const auto&... value) {
      if constexpr (Role == StepRole::map)
        return map_text<F>(text, value...);
      else
        return filter_text<F>(text, value...);
    };
    return std::apply(call, values);
  };
}

// Throws InvalidArgument if a value refers to an object or a GPU tensor.
std::string argument_bytes(const troupe::Writer& encoded);

template <auto F, StepRole Role, class... Args>
Step step_with_arguments(const Args&... arguments) {
  static_assert(sizeof...(Args) == std::tuple_size_v<ArgumentsOf<F>>,
                "pass one argument for each parameter of the function after the text");
  troupe::Writer encoded;
  troupe::detail::encode_tuple(encoded, ArgumentsOf<F>(arguments...));
  Step step = known<&bind_arguments<F, Role>>.step();
  step.arguments = argument_bytes(encoded);
  return step;
}

}  // namespace troupe::data::detail
