// troupe::context(): what an actor knows of itself and of the call it serves. Inside methods, constructors,
// coroutines and continuations of an actor; elsewhere it throws InvalidArgument.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "troupe/handle.h"

namespace troupe {

class Context {
 public:
  ActorId id() const;
  template <class T>
  Handle<T> self() const {
    return Handle<T>(std::make_shared<detail::ActorRef>(id(), nullptr, key()));
  }
  std::uint32_t incarnation() const;  // 1 for the first, one more after each restart
  JobId job() const;
  NodeId node() const;
  const std::string& node_name() const;
  const std::string& name() const;                 // the actor's, empty: none
  const std::vector<std::uint16_t>& gpus() const;  // slots on the node; empty: none
  // What it has reserved, for libraries that compute with threads; 0: nothing. OMP_NUM_THREADS says the same
  // to those that read it, in actors with a process of their own, unless the program's environment sets it.
  double cpus() const;
  // The caller of the running method has cancelled, its deadline has passed, or the actor is being ended.
  bool cancelled() const;
  // Durable actors: the running call ran before, and runs again to bring the state back. What it does outside
  // the object has been done. Its calls to durable actors are not sent again.
  bool replaying() const;
  // Durable actors: a snapshot when the running call has ended. InvalidArgument in others.
  void snapshot() const;
  std::uint64_t trace() const;  // id that the running call carries on to calls it makes

  // ---- the clock and random numbers; the replay of a durable actor's call gets the same values ----
  // In a journaled call, the time stays the same until the call ends.
  std::chrono::system_clock::time_point now() const;
  // A generator for the distributions of <random>. It is not suitable for secrets.
  struct Random {
    using result_type = std::uint64_t;
    static constexpr result_type min() { return 0; }
    static constexpr result_type max() { return UINT64_MAX; }
    result_type operator()() const;
  };
  Random& random() const;

  // ---- durable timers; they are a part of the state, so they survive restarts, upgrades and unloading ----
  // Calls this actor's non-const method M once after `delay`, like a one-way message. It replaces the timer
  // of that name. Throws InvalidArgument outside the constructor and the non-const methods of a durable
  // actor.
  template <auto M, class... A>
  void set_timer(std::string name, std::chrono::nanoseconds delay, A&&... arguments) const {
    set_timer_for<M>(std::move(name), delay, false, std::forward<A>(arguments)...);
  }
  // The same once per `period`. Ticks that were missed are skipped, except for one.
  template <auto M, class... A>
  void set_repeating_timer(std::string name, std::chrono::nanoseconds period, A&&... arguments) const {
    set_timer_for<M>(std::move(name), period, true, std::forward<A>(arguments)...);
  }
  bool cancel_timer(const std::string& name) const;  // Returns whether there was such a timer.

  // ---- actors by key ----
  const std::string& key() const;  // It is empty in other actors.
  // Deletes this key's state and timers when the running non-const method ends. Throws InvalidArgument
  // elsewhere.
  void delete_key() const;

 private:
  template <auto M, class... A>
  static void set_timer_for(std::string name, std::chrono::nanoseconds time, bool repeats, A&&... arguments) {
    static_assert(detail::writes<decltype(M)>, "the method of a timer must not be const");
    using Arguments = typename detail::MethodTraits<decltype(M)>::Arguments;
    static const std::uint64_t method_key = detail::signature_of<M>().key();
    Writer args;
    detail::encode_tuple(args, detail::to_parameters<Arguments>(std::forward<A>(arguments)...));
    set_encoded_timer(std::move(name), time, repeats, method_key, std::move(args));
  }
  static void set_encoded_timer(std::string name, std::chrono::nanoseconds time, bool repeats,
                                std::uint64_t method_key, Writer args);
};

const Context& context();

}  // namespace troupe
