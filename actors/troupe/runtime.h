// troupe::Runtime: joins the cluster at the start of main and leaves it at the end.
//
//   int main(int argc, char** argv) {
//     troupe::Runtime runtime(argc, argv, troupe::classes<Counter>);
//     …
//   }
//
// Make it first: in a worker process of the job, which is this same executable, the constructor hosts actors
// and never returns. The cluster is the one of TROUPE_HEAD, or the current one of this user; `troupe run`
// provides one. Leaving ends the job: its actors, unless detached. Signal handlers are the program's own and
// are left alone; a worker reports only the crashes for which the program has no handler.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "troupe/detail/own_exception.h"
#include "troupe/handle.h"

namespace troupe {

class Process;

class RuntimeOptions {
 public:
  RuntimeOptions();
  RuntimeOptions(const RuntimeOptions& other);
  RuntimeOptions(RuntimeOptions&& other) noexcept;
  RuntimeOptions& operator=(const RuntimeOptions& other);
  RuntimeOptions& operator=(RuntimeOptions&& other) noexcept;
  ~RuntimeOptions();

  // How long a thread that waits for a call polls before it sleeps; 0: never. Default: 50 µs, or
  // TROUPE_POLL_US.
  RuntimeOptions& poll(std::chrono::microseconds value) { return poll_ = value, *this; }
  // The head's address. Default: TROUPE_HEAD, else the current cluster.
  RuntimeOptions& head(std::string address);

  // Whether the program may start a cluster of its own, on this machine, where nobody has named one and this
  // user has none. Default: yes, unless TROUPE_LOCAL is 0.
  RuntimeOptions& own_cluster(bool value) { return own_cluster_ = value, *this; }

  // All actors run inside of the program, without a cluster: for unit tests, and to step through actors in a
  // debugger. A crash of one is the program's; there are no groups, and nobody else can call. Default: no.
  RuntimeOptions& in_process(bool value = true) { return in_process_ = value, *this; }

  // Whether a worker runs static destructors and exit handlers when it exits gracefully. This includes the
  // destructors of globals, but not what main() has passed to atexit() before the Runtime. Default: yes.
  RuntimeOptions& worker_exit_handlers(bool value) {
    worker_exit_handlers_ = value;
    return *this;
  }

  // Exceptions of these types arrive at callers as themselves, not as ActorError. They travel by their own
  // serialisation, or by what() and a constructor from std::string.
  template <class... E>
  RuntimeOptions& exceptions() {
    (exceptions_.push_back(detail::OwnExceptionOf<E>::entry()), ...);
    return *this;
  }

  std::chrono::microseconds poll() const { return poll_; }
  const std::vector<OwnException>& exception_types() const { return exceptions_; }
  bool own_cluster() const { return own_cluster_; }
  bool in_process() const { return in_process_; }
  bool worker_exit_handlers() const { return worker_exit_handlers_; }
  const std::string& head() const { return head_; }

 private:
  std::chrono::microseconds poll_{-1};
  std::string head_;
  bool own_cluster_ = true, in_process_ = false, worker_exit_handlers_ = true;
  std::vector<OwnException> exceptions_;
};

// The classes a program's actors are of; names must differ.
template <class... T>
inline constexpr const ClassTable* class_list[] = {&detail::TableOf<T>::table...};
template <class... T>
inline constexpr std::span<const ClassTable* const> classes{class_list<T...>};
template <>
inline constexpr std::span<const ClassTable* const>
    classes<>{};  // of a program that only uses others' actors

namespace detail {
void add_library_classes(std::span<const ClassTable* const> classes);
}

// For libraries: an object of this type with static lifetime, beside the classes' methods, makes them known
// to each program that uses the library.
template <class... T>
struct LibraryClasses {
  LibraryClasses() { detail::add_library_classes(classes<T...>); }
};

class Runtime {
 public:
  // Throws Unavailable (no cluster), Failure (wrong token, versions differ), AlreadyExists (two classes of
  // one name).
  // A program that only submits functions needs no classes.
  Runtime(int argc, char** argv, const std::span<const ClassTable* const>& classes = {},
          RuntimeOptions options = {});
  // Waits up to 8 s for running code. With in_process(), it then logs the name of each method or task that
  // has not returned, and leaves its thread behind.
  ~Runtime();
  Runtime(const Runtime&) = delete;

  JobId job() const;

 private:
  detail::Owned<Process> process_;
};

// Makes an actor and returns its handle at once; calls made meanwhile wait. The arguments are those of one of
// the constructors in the class's description. With a name it waits for the cluster's word and may throw
// AlreadyExists.
template <class T, class... A>
Handle<T> spawn(const ActorOptions& options, A&&... arguments);

// The same for a durable actor.
template <class T, class... A>
Handle<T> spawn(const DurableActorOptions& options, A&&... arguments);

// The live actor of that name; NotFound when there is none, InvalidArgument when it is of another class.
template <class T>
Handle<T> find(const std::string& name);

// The durable actor of one key in the service of that name (Durable::by_key). The key's first non-const call
// creates its actor. If there is no such service, and T is among this program's classes and has a default
// constructor, this starts a detached service with the default options; otherwise, it throws NotFound.
// Only the first use of a name asks the head. Throws InvalidArgument unless the key has 1 to 1024 bytes.
template <class T>
Handle<T> find(const std::string& name, std::string key);

struct NodeDescription {
  NodeId id;
  std::string name;
  bool alive = false;
  int pid = 0;  // of its agent, on its host
  Resources total, free;
};
std::vector<NodeDescription> nodes();

namespace detail {

void expect_registered(const ClassTable& table);  // throws InvalidArgument

// For the actor that runs now, unless an owner is given.
ActorId spawn(const ClassTable& table, const ActorOptions& options, const Writer& args);
ActorId spawn(const ClassTable& table, const ActorOptions& options, const Writer& args,
              std::optional<ActorId> owner);
// The same, for a handle.
std::shared_ptr<ActorRef> spawn_ref(const ClassTable& table, const ActorOptions& options, const Writer& args);
ActorId running_actor();  // none: the program, or a thread of a method
ActorId find(const char* class_name, const std::string& name);
// `default_arguments` is null if the service cannot be started here. An empty class name matches all.
std::shared_ptr<ActorRef> find_key(const char* class_name, const std::string& name, std::string key,
                                   Writer (*default_arguments)());

// The constructor to use: the first of the description's that takes these arguments as they are, else by
// implicit conversion, else by an explicit one that keeps the value.
// Not of a number to a container of that size, nor of a pointer to its owner.
template <class P, class A>
inline constexpr bool converts =
    std::is_constructible_v<std::decay_t<P>, A> && !std::is_pointer_v<std::decay_t<A>> &&
    !(std::is_arithmetic_v<std::decay_t<A>> && requires(std::decay_t<P> made) { made.begin(); });

template <class... A, class... C>
constexpr int constructor_for(std::tuple<C...>*) {
  int best = 0, found = -1, at = 0;
  auto consider = [&]<class... P>(Constructor<P...>) {
    int fit = 0;
    if constexpr (sizeof...(P) == sizeof...(A)) {
      if constexpr ((std::is_same_v<std::decay_t<P>, std::decay_t<A>> && ...))
        fit = 3;
      else if constexpr ((takes_one<P, A> && ...))
        fit = 2;
      else if constexpr ((converts<P, A> && ...))
        fit = 1;
    }
    if (fit > best) {
      best = fit;
      found = at;
    }
    ++at;
  };
  (consider(C{}), ...);
  return found;
}

template <class... P, class... A>
void encode_as(Writer& to, Constructor<P...>, A&&... arguments) {
  (expect_unsliced<std::decay_t<P>>(arguments), ...);
  std::tuple<std::decay_t<P>...> values{std::forward<A>(arguments)...};
  encode_tuple(to, values);
}

// Which constructor of the description it is, and its arguments.
template <class T, class... A>
Writer constructor_arguments(A&&... arguments) {
  static_assert(is_described<T>,
                "describe the class: template <> inline constexpr auto troupe::actor<T> = …");
  using Constructors = typename DescriptionOf<T>::ConstructorList;
  static_assert(!std::is_abstract_v<T>, "cannot spawn an abstract class: spawn a derived class");
  constexpr int which = constructor_for<A&&...>(static_cast<Constructors*>(nullptr));
  static_assert(which >= 0,
                "no constructor in troupe::actor<T> takes these arguments: list it with .constructor<…>()");
  Writer args;
  using Chosen = std::tuple_element_t<which, Constructors>;
  if constexpr (is_shared<T>) {
    std::string names = begin_shared_arguments(args, constructor_signature(Chosen{}));
    encode_as(args, Chosen{}, std::forward<A>(arguments)...);
    args.append(names.data(), names.size());
  } else {
    encode(args, static_cast<std::uint16_t>(which));
    encode_as(args, Chosen{}, std::forward<A>(arguments)...);
  }
  return args;
}

}  // namespace detail

template <class T, class... A>
Handle<T> spawn(const ActorOptions& options, A&&... arguments) {
  Writer args = detail::constructor_arguments<T>(std::forward<A>(arguments)...);
  return Handle<T>(detail::spawn_ref(detail::TableOf<T>::table, options, args));
}

template <class T, class... A>
Handle<T> spawn(const DurableActorOptions& options, A&&... arguments) {
  static_assert(detail::check_durable<T>());
  return spawn<T>(static_cast<const ActorOptions&>(options), std::forward<A>(arguments)...);
}

namespace detail {
template <class... A>
inline constexpr bool begins_with_actor_options = false;
template <class First, class... A>
inline constexpr bool begins_with_actor_options<First, A...> =
    std::is_convertible_v<First, const ActorOptions&>;
}  // namespace detail

// Spawns an actor with the default options.
template <class T, class... A>
  requires(!detail::begins_with_actor_options<A...>)
Handle<T> spawn(A&&... arguments) {
  return spawn<T>(ActorOptions(), std::forward<A>(arguments)...);
}

template <class T>
Handle<T> find(const std::string& name) {
  return Handle<T>(detail::find(actor<T>.name, name));
}

template <class T>
Handle<T> find(const std::string& name, std::string key) {
  using Constructors = typename detail::DescriptionOf<T>::ConstructorList;
  Writer (*default_arguments)() = nullptr;
  if constexpr (Savable<T> && !std::is_abstract_v<T> &&
                detail::constructor_for<>(static_cast<Constructors*>(nullptr)) >= 0)
    default_arguments = &detail::constructor_arguments<T>;
  return Handle<T>(detail::find_key(actor<T>.name, name, std::move(key), default_arguments));
}

}  // namespace troupe
