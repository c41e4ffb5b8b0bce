// How a plain class is made known as an actor: one description beside the class, no macro, nothing in the
// class.
//
//   template <>
//   inline constexpr auto troupe::actor<Counter> =
//       troupe::describe<Counter>("Counter").constructor<int>().methods<&Counter::add, &Counter::value>();
//
// The name stands on the wire and in listings and must be unique in the program. Constructors are given by
// their parameter types; without any the class is default-constructed. Overloads are named with
// troupe::overload. The classes a program uses are handed to troupe::Runtime: troupe::classes<Counter, …>.
#pragma once

#include <cstdint>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

#include "core/base/ids.h"
#include "troupe/detail/library_abi.h"

namespace troupe {

template <auto... M>
struct MethodList {};

template <class... A>
struct Constructor {};

namespace detail {

// Methods are compared as types, because addresses of inline functions are not constants with all flags.
template <auto M>
struct MethodTag {};
template <auto A, auto B>
inline constexpr bool same_method = std::is_same_v<MethodTag<A>, MethodTag<B>>;

template <int Limit, auto... Methods>
struct ConcurrencyGroup {
  static constexpr int kLimit = Limit;
  static constexpr int kSize = sizeof...(Methods);
  template <auto M>
  static constexpr bool contains = (same_method<M, Methods> || ...);
};

template <class Tuple, class Last>
using Appended = decltype(std::tuple_cat(std::declval<Tuple>(), std::declval<std::tuple<Last>>()));

}  // namespace detail

template <class T, class Constructors = std::tuple<>, class Methods = MethodList<>,
          class Groups = std::tuple<>, class Hooks = std::tuple<>>
struct Description {
  using Type = T;
  using ConstructorList =
      std::conditional_t<std::is_same_v<Constructors, std::tuple<>>, std::tuple<Constructor<>>, Constructors>;
  using Listed = Methods;
  using GroupList = Groups;
  using StartHooks = Hooks;

  const char* name;
  int concurrency = 1;
  bool is_shared = false;

  template <class... A>
  constexpr auto constructor() const {
    static_assert(
        std::is_constructible_v<T, A...> || requires { T{std::declval<A>()...}; },
        "the class has no constructor with these parameter types");
    using More = detail::Appended<Constructors, Constructor<A...>>;
    return Description<T, More, Methods, Groups, Hooks>{name, concurrency, is_shared};
  }
  template <auto... M>
  constexpr auto methods() const {
    static_assert((std::is_member_function_pointer_v<decltype(M)> && ...), "list methods as &Class::method");
    return Description<T, Constructors, MethodList<M...>, Groups, Hooks>{name, concurrency, is_shared};
  }
  // Up to n calls in progress at a time: coroutine methods interleave where they co_await. They never run at
  // once.
  constexpr auto concurrent(int n) const { return Description{name, n, is_shared}; }
  // Gives these methods `Limit` slots and a queue of their own, so they and the other methods never wait for
  // each other's slots. The other methods share the slots of concurrent(), or one slot. Calls of different
  // groups interleave like concurrent calls, and may start in any order.
  template <int Limit, auto... M>
  constexpr auto concurrency_group() const {
    static_assert(Limit >= 1 && sizeof...(M) > 0,
                  "write concurrency_group<LIMIT, &Class::method, …>() with LIMIT >= 1");
    using More = detail::Appended<Groups, detail::ConcurrencyGroup<Limit, M...>>;
    return Description<T, Constructors, Methods, More, Hooks>{name, concurrency, is_shared};
  }
  // Runs the method after each construction: the first, a restart, or that of a pool's new actor. It returns
  // void, Future<void> or Task<void>, and no call is served until it has finished, so it must not wait for
  // one. Its failure counts as a failure of the constructor. A durable actor loads its state afterward.
  template <auto M>
  constexpr auto on_start() const {
    using More = detail::Appended<Hooks, detail::MethodTag<M>>;
    return Description<T, Constructors, Methods, Groups, More>{name, concurrency, is_shared};
  }
  // Other programs, and other builds of this one, may call it: methods are then found by name, and what they
  // take and give is compared. Classes with save and load are shared without this.
  constexpr auto shared() const { return Description{name, concurrency, true}; }
};

namespace detail {

// Whether T is a class of this very namespace, which the program did not mean: the names in a description are
// looked up in here first.
template <class T>
constexpr bool is_our_own() {
  std::string_view text = __PRETTY_FUNCTION__;  // "… [with T = troupe::Reader]"
  text.remove_prefix(text.find("T = ") + 4);
  constexpr std::string_view kHere = "troupe::";
  if (text.substr(0, kHere.size()) != kHere) return false;
  text.remove_prefix(kHere.size());
  return text.substr(0, text.find_first_of(";]<")).find("::") == text.npos;
}

// True for Troupe's own actors, which outlive an upgrade of the troupe command. Their constructor arguments
// and journaled calls mean the same in every release, so any build may restart them without consent.
template <class T>
inline constexpr bool is_cluster_service = false;

}  // namespace detail

template <class T>
constexpr Description<T> describe(const char* name) {
  static_assert(!detail::is_our_own<T>(),
                "Troupe has a class of this name too: write yours with leading colons in its description, "
                "troupe::describe<::Name>(…).methods<&::Name::method>()");
  return {name};
}

struct NotDescribed {};

// Picks one of several overloads: overload<int(int)>(&Counter::add), overload<int() const>(&Counter::value).
template <class Signature, class T>
constexpr auto overload(Signature T::* method) {
  return method;
}

template <class T>
class Handle;
template <class T>
class Object;
template <class T>
class ObjectRef;
template <class T>
class Future;
template <class T>
class SharedFuture;
template <class T>
class Task;
template <class T>
class Stream;
template <class Signature>
class ActorCallback;
template <class T>
class Generator;
class Dims;
class Group;
class Tensor;
struct Device;
enum class DType : std::uint8_t;
enum class ReduceOp : std::uint8_t;

}  // namespace troupe

// C++ looks up the names in a description in the namespace of the template `actor` first. In namespace
// troupe, each of Troupe's names would hide the program's class of the same name. The template therefore has
// its own namespace, with only the names that descriptions may use without `troupe::`. Never add to this
// list.
//
// Only GCC can specialize a template through a using-declaration, and only from outside namespace troupe.
// With another compiler, or with TROUPE_ACTOR_IN_NAMESPACE defined, write ::Name for a class that
// shares its name with one of Troupe's.
#if defined(__GNUC__) && !defined(__clang__) && !defined(TROUPE_ACTOR_IN_NAMESPACE)
namespace troupe_descriptions {
using troupe::ActorCallback;
using troupe::ActorId;
using troupe::describe;
using troupe::Device;
using troupe::Dims;
using troupe::DType;
using troupe::Future;
using troupe::Generator;
using troupe::Group;
using troupe::Handle;
using troupe::JobId;
using troupe::NodeId;
using troupe::Object;
using troupe::ObjectRef;
using troupe::overload;
using troupe::ReduceOp;
using troupe::SharedFuture;
using troupe::Stream;
using troupe::Task;
using troupe::Tensor;

template <class T>
inline constexpr auto actor = troupe::NotDescribed{};
}  // namespace troupe_descriptions

namespace troupe {
using troupe_descriptions::actor;
}  // namespace troupe
#else
namespace troupe {
template <class T>
inline constexpr auto actor = NotDescribed{};
}  // namespace troupe
#endif

namespace troupe {

template <class T>
inline constexpr bool is_described = !std::is_same_v<std::remove_const_t<decltype(actor<T>)>, NotDescribed>;

}  // namespace troupe
