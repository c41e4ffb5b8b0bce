// Builds a class's ClassTable, and the metadata for other builds, from its description.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "core/codec/schema.h"
#include "core/codec/structure.h"
#include "runtime/call/class_table.h"
#include "runtime/call/interface.h"
#include "troupe/actor.h"
#include "troupe/detail/method.h"
#include "troupe/durable.h"

namespace troupe::detail {

template <class T>
using DescriptionOf = std::remove_const_t<decltype(actor<T>)>;

// The concurrency groups of a class. Group 0 has the methods that are in no other.
template <class T, class Groups = typename DescriptionOf<T>::GroupList>
struct GroupTable;

template <class T, class... Groups>
struct GroupTable<T, std::tuple<Groups...>> {
  static constexpr bool kHasGroups = sizeof...(Groups) > 0;
  static constexpr std::array<int, sizeof...(Groups) + 1> kLimits{actor<T>.concurrency, Groups::kLimit...};

  template <auto M>
  static constexpr std::uint16_t group_of() {
    constexpr std::array<bool, sizeof...(Groups) + 1> contains{false, Groups::template contains<M>...};
    for (std::size_t i = 0; i < contains.size(); ++i) {
      if (contains[i]) return static_cast<std::uint16_t>(i);
    }
    return 0;
  }

  template <auto... M>
  static constexpr void add_to(ClassTable& table, MethodList<M...>) {
    static_assert((0 + ... + (group_of<M>() != 0 ? 1 : 0)) == (0 + ... + Groups::kSize),
                  "each method of a concurrency_group<…>() must be in .methods<…>(), and in only one group");
    if constexpr (kHasGroups) {
      table.concurrency = std::numeric_limits<int>::max();
      table.group_limits = kLimits;
    }
  }
};

// Takes the invocation, and waits until it has finished. Throws its failure.
void run_start_hook(ActorCell& cell, Invocation* hook);

template <class T, auto M>
void start_with(ActorCell& cell, MethodTag<M>) {
  using Traits = MethodTraits<decltype(M)>;
  using Result = Outcome<typename Traits::Returned>;
  static_assert(Traits::arity == 0 && std::is_void_v<typename Result::Value> && !Result::streams,
                "the method of on_start<…>() must have no parameters, and return void, Future<void> or "
                "Task<void>");
  run_start_hook(cell, new InvocationOf<T, M>(typename Traits::Arguments()));
}

template <class T, class... Hooks>
constexpr void add_start_hooks(ClassTable& table, std::tuple<Hooks...>) {
  if constexpr (sizeof...(Hooks) > 0)
    table.start = [](ActorCell& cell) { (start_with<T>(cell, Hooks{}), ...); };
}

// The ordinal of M in the class's list, or -1.
template <auto M, auto... Listed>
constexpr int ordinal_in(MethodList<Listed...>) {
  int found = -1, at = 0;
  ((found = found < 0 && same_method<M, Listed> ? at : found, ++at), ...);
  return found;
}

template <auto... Listed>
constexpr bool listed_once(MethodList<Listed...> list) {
  int at = 0;
  bool once = true;
  ((once = once && ordinal_in<Listed>(list) == at++), ...);
  return once;
}

// The methods that every class has (actors/api/internal/built_in.h).
Invocation* decode_ping(Reader& args);
Invocation* decode_exit_watch(Reader& args);

// ---- metadata for other builds ----

template <class T>
inline constexpr bool is_shared = actor<T>.is_shared || Savable<T>;

template <auto M>
constexpr std::string_view method_name() {
  return method_in(__PRETTY_FUNCTION__);
}

// The instances of a method template share its name, like overloads.
template <auto M>
constexpr std::string_view plain_method_name() {
  std::string_view text = __PRETTY_FUNCTION__;
  text.remove_prefix(text.find("M = "));
  text = text.substr(0, std::min(text.find(';'), text.rfind(']')));
  bool is_operator = text.find("::operator") != text.npos;
  for (int depth = 0; !is_operator && !text.empty() && (depth > 0 || text.ends_with('>'));
       text.remove_suffix(1))
    depth += static_cast<int>(text.ends_with('>')) - static_cast<int>(text.ends_with('<'));
  return text.substr(text.rfind(':') + 1);
}

template <auto M>
constexpr codec_internal::MethodType type_of_method() {
  using Traits = MethodTraits<decltype(M)>;
  using Given = Outcome<typename Traits::Returned>;
  using Value =
      std::conditional_t<std::is_void_v<typename Given::Value>, std::tuple<>, typename Given::Value>;
  return {plain_method_name<M>(), &codec_internal::describe<typename Traits::Arguments, false>,
          codec_internal::kPartShape<std::remove_cv_t<Value>, false>, Given::streams};
}
template <auto M>
inline constexpr codec_internal::MethodType method_type = type_of_method<M>();

template <class... A>
std::string structure_of(std::tuple<A...>*) {
  return Structure::of<A...>();
}

template <class... A>
member_names::Types names_in(std::tuple<A...>*) {
  return Structure::names_of<A...>();
}

template <class Arguments, class Value>
MethodSignature signature_of_types(std::string_view name, bool streams) {
  return {std::string(name), structure_of(static_cast<Arguments*>(nullptr)),
          (streams ? kStreamPrefix : "") + Structure::of<Value>()};
}

template <class Arguments, class Value>
void add_names(MethodSignature& signature) {
  signature.takes_names = names_in(static_cast<Arguments*>(nullptr));
  signature.gives_names = Structure::names_of<Value>();
  signature.takes_schema = codec_internal::schema_of<Arguments>(signature.takes_names);
  signature.gives_schema = codec_internal::schema_of<std::remove_cv_t<Value>>(signature.gives_names);
}

template <auto M>
MethodSignature signature_of() {
  using Traits = MethodTraits<decltype(M)>;
  using Given = Outcome<typename Traits::Returned>;
  return signature_of_types<typename Traits::Arguments, typename Given::Value>(method_name<M>(),
                                                                               Given::streams);
}

template <auto M>
MethodSignature named_signature_of() {
  using Traits = MethodTraits<decltype(M)>;
  MethodSignature signature = signature_of<M>();
  add_names<typename Traits::Arguments, typename Outcome<typename Traits::Returned>::Value>(signature);
  return signature;
}

template <class... A>
const MethodSignature& constructor_signature(Constructor<A...>) {
  using Arguments = std::tuple<std::decay_t<A>...>;
  static const MethodSignature& kept = []() -> const MethodSignature& {
    MethodSignature signature = signature_of_types<Arguments, void>("", false);
    add_names<Arguments, void>(signature);
    return keep_signature(signature);
  }();
  return kept;
}

template <class T, auto... M>
ClassInterface interface_with(MethodList<M...>) {
  if constexpr (is_shared<T>)
    return {actor<T>.name, {named_signature_of<M>()...}, false};
  else
    return {actor<T>.name, {signature_of<M>()...}, true};
}

template <class T>
ClassInterface interface_of() {
  return interface_with<T>(typename DescriptionOf<T>::Listed{});
}

// Referring to the entry registers the class by name in all processes of the program.
template <class T>
struct Named {
  static inline const InterfaceEntry entry{actor<T>.name, &interface_of<T>};
};

template <class T>
constexpr const InterfaceEntry* shared_interface() {
  if constexpr (is_shared<T>)
    return &Named<T>::entry;
  else
    return nullptr;
}
template <class T>
inline constexpr ClassFace face_of{actor<T>.name, shared_interface<T>()};

// A constructor's arguments stay in the control store while the actor lives, and a later build may read them.
// For shared classes, they therefore begin with this flag and their structure. The lower bits give the size
// of the member names and the schema, which follow the arguments.
inline constexpr std::uint16_t kByStructure = 0x8000;

// Writes what precedes the arguments, and returns what must follow them.
std::string begin_shared_arguments(Writer& args, const MethodSignature& constructor);

// Returns the index of the constructor that takes the stored arguments, and leaves `args` at their values. If
// these need a conversion, `args` then refers to `converted`. Throws DecodeError.
std::uint16_t choose_constructor(Reader& args, const char* class_name, std::size_t count,
                                 std::span<const MethodSignature* const> shared_constructors,
                                 std::vector<std::byte>& converted);

template <class T, class... C>
std::uint16_t choose_constructor(Reader& args, std::vector<std::byte>& converted, std::tuple<C...>*) {
  if constexpr (is_shared<T>) {
    const std::array<const MethodSignature*, sizeof...(C)> all{&constructor_signature(C{})...};
    return choose_constructor(args, actor<T>.name, sizeof...(C), all, converted);
  } else {
    return choose_constructor(args, actor<T>.name, sizeof...(C), {}, converted);
  }
}

template <class T>
void* construct_nth(Reader& args) {
  constexpr auto kConstructors = static_cast<typename DescriptionOf<T>::ConstructorList*>(nullptr);
  std::vector<std::byte> converted;
  const std::uint16_t wanted = choose_constructor<T>(args, converted, kConstructors);
  void* made = nullptr;
  std::uint16_t at = 0;
  auto consider = [&]<class... A>(Constructor<A...>) {
    if (at++ != wanted) return;
    auto values = decode_tuple<std::tuple<std::decay_t<A>...>>(args);
    made = std::apply(
        [](auto&... value) -> void* {
          if constexpr (std::is_constructible_v<T, A...>)
            return new T(static_cast<A&&>(value)...);
          else
            return new T{static_cast<A&&>(value)...};
        },
        values);
  };
  [&]<class... C>(std::tuple<C...>*) { (consider(C{}), ...); }(kConstructors);
  return made;
}

template <auto... M>
constexpr bool all_at_once(MethodList<M...>) {
  return (Outcome<typename MethodTraits<decltype(M)>::Returned>::at_once && ...);
}

// The requirements for the class of a durable actor.
template <class T>
constexpr bool check_durable() {
  static_assert(
      Savable<T>,
      "a durable actor's class needs void save(troupe::Writer&) const and void load(troupe::Reader&)");
  static_assert(all_at_once(typename DescriptionOf<T>::Listed{}),
                "a method of a durable actor returns its result at once: no Future, Task or Generator");
  static_assert(actor<T>.concurrency == 1 && !GroupTable<T>::kHasGroups,
                "a durable actor cannot be concurrent");
  return true;
}

template <class T>
struct TableOf {
  static_assert(
      is_described<T>,
      "describe the class: template <> inline constexpr auto troupe::actor<T> = troupe::describe<T>(…)…");

  template <auto... M>
  static constexpr std::array<MethodEntry, sizeof...(M) + 2> entries_of(MethodList<M...> list) {
    static_assert(listed_once(decltype(list){}), "a method is listed twice");
    return {MethodEntry{&decode_invocation<T, M>, writes<decltype(M)>, GroupTable<T>::template group_of<M>(),
                        method_name<M>(), &method_type<M>}...,
            MethodEntry{&decode_exit_watch, false}, MethodEntry{&decode_ping, false}};
  }
  static constexpr ClassTable make_table() {
    ClassTable made{actor<T>.name, nullptr, nullptr, entries.data(), entries.size(), actor<T>.concurrency};
    if constexpr (std::is_abstract_v<T>) {
      made.construct = [](Reader&) -> void* { throw DecodeError("the class is abstract"); };
      made.destroy = [](void*) {};
    } else {
      made.construct = &construct_nth<T>;
      made.destroy = [](void* object) { delete static_cast<T*>(object); };
    }
    made.face = &face_of<T>;
    made.is_cluster_service = is_cluster_service<T>;
    GroupTable<T>::add_to(made, typename DescriptionOf<T>::Listed{});
    add_start_hooks<T>(made, typename DescriptionOf<T>::StartHooks{});
    if constexpr (Savable<T>) {
      made.save = [](const void* object, Writer& to) { static_cast<const T*>(object)->save(to); };
      made.load = [](void* object, Reader& from) { static_cast<T*>(object)->load(from); };
    }
    return made;
  }
  static constexpr auto entries = entries_of(typename DescriptionOf<T>::Listed{});
  static constexpr ClassTable table = make_table();
};

}  // namespace troupe::detail
