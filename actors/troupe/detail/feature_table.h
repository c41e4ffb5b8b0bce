// Turns the features of a description (class_features.h) into the entries of its ClassTable.
#pragma once

#include <array>
#include <cstdint>
#include <limits>
#include <tuple>

#include "runtime/call/class_table.h"
#include "troupe/actor.h"
#include "troupe/detail/method.h"

namespace troupe::detail {

// Takes the invocation, and waits until it has finished. Throws its failure.
void run_start_hook(ActorCell& cell, Invocation* hook);

template <class T, class Features>
struct FeatureTable;

template <class T, class... Features>
struct FeatureTable<T, std::tuple<Features...>> {
  static constexpr bool kHasGroups = ((Features::kLimit > 0) || ...);
  static constexpr std::array<int, sizeof...(Features) + 1> kLimits{actor<T>.concurrency,
                                                                    Features::kLimit...};

  template <auto M>
  static constexpr std::uint16_t group_of() {
    constexpr std::array<bool, sizeof...(Features) + 1> contains{false, Features::template contains<M>...};
    for (std::size_t i = 0; i < contains.size(); ++i) {
      if (contains[i]) return static_cast<std::uint16_t>(i);
    }
    return 0;
  }

  template <auto... M>
  static constexpr void add_to(ClassTable& table, MethodList<M...>) {
    static_assert((0 + ... + (group_of<M>() != 0 ? 1 : 0)) == (0 + ... + Features::kSize),
                  "each method of a concurrency_group<…>() must be in .methods<…>(), and in only one group");
    if constexpr (kHasGroups) {
      table.concurrency = std::numeric_limits<int>::max();
      table.group_limits = kLimits;
    }
    if constexpr (sizeof...(Features) > 0)
      table.start = [](ActorCell& cell) { (start(cell, Features{}), ...); };
  }

 private:
  template <int Limit, auto... M>
  static void start(ActorCell&, GroupFeature<Limit, M...>) {}
  template <auto M>
  static void start(ActorCell& cell, StartFeature<M>) {
    using Traits = MethodTraits<decltype(M)>;
    using Result = Outcome<typename Traits::Returned>;
    static_assert(Traits::arity == 0 && std::is_void_v<typename Result::Value> && !Result::streams,
                  "the method of on_start<…>() must have no parameters, and return void, Future<void> or "
                  "Task<void>");
    run_start_hook(cell, new InvocationOf<T, M>(typename Traits::Arguments()));
  }
};

}  // namespace troupe::detail
