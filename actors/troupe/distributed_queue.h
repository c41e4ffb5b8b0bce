// A first-in, first-out queue that drivers, actors and tasks share. <troupe/troupe.h> does not include it.
//
//   auto jobs = troupe::DistributedQueue<Job>::create(100);
//   auto done = troupe::submit<&consume>(jobs);  // The consumer calls jobs.pop().
//   jobs.push(job);
//
// An actor holds the items, and needs no registration. Its lifetime follows the ActorOptions. When it has
// exited, its items are lost and all operations throw ActorDied.
//
// The object is a handle: copyable, thread-safe, and usable as an argument or a result. Each item is
// delivered at most once. A timeout or cancellation loses no item, but the death of a consumer loses the
// items that were sent to it.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "core/codec/structure.h"
#include "troupe/handle.h"

namespace troupe {

namespace detail {

class QueueActor;
using QueueTimeout = std::optional<std::chrono::nanoseconds>;

Handle<QueueActor> create_queue(std::size_t capacity, const ActorOptions& options,
                                const std::string& structure);
Handle<QueueActor> find_queue(const std::string& name, const std::string& structure);
Future<bool> push_to_queue(const Handle<QueueActor>& queue, std::span<const Writer> items,
                           QueueTimeout timeout);
// `result` must be a LaterState of the calling lane. `store` decodes the items into its value.
void pop_from_queue(const Handle<QueueActor>& queue, std::size_t max_items, QueueTimeout timeout,
                    Ref<CallState> result, void (*store)(CallState& result, std::span<Reader> items));
std::size_t size_of_queue(const Handle<QueueActor>& queue);

}  // namespace detail

template <class T>
class DistributedQueue {
 public:
  DistributedQueue() = default;  // Refers to no queue; only assignment is allowed.

  // A capacity of 0 means no limit. With get_or_create(), an existing queue keeps its capacity. Throws
  // InvalidArgument if the options allow restarts, or if the existing queue has another item type.
  static DistributedQueue create(std::size_t capacity = 0, const ActorOptions& options = {}) {
    return DistributedQueue(detail::create_queue(capacity, options, Structure::of<T>()));
  }
  // Finds a queue by the name in its options. Throws NotFound, or InvalidArgument for another item type.
  static DistributedQueue find(const std::string& name) {
    return DistributedQueue(detail::find_queue(name, Structure::of<T>()));
  }

  // Waits while the queue is full. A batch is added as a whole or not at all. Throws InvalidArgument for a
  // batch that exceeds the capacity, or 32 MiB when serialized; push an ObjectRef for larger data.
  void push(const T& item) const { send(std::span(&item, 1), {}).get(); }
  void push_batch(const std::vector<T>& items) const { send(items, {}).get(); }
  Future<void> push_async(const T& item) const {
    return send(std::span(&item, 1), {}).then([](bool) {});
  }
  // These return false, and add nothing, if the queue stays too full until the timeout.
  [[nodiscard]] bool try_push(const T& item, std::chrono::nanoseconds timeout = {}) const {
    return send(std::span(&item, 1), timeout).get();
  }
  [[nodiscard]] bool try_push_batch(const std::vector<T>& items,
                                    std::chrono::nanoseconds timeout = {}) const {
    return send(items, timeout).get();
  }

  // Waits while the queue is empty. Consumers are served in the order of their arrival.
  T pop() const { return pop_async().get(); }
  // Waits for one item, and returns up to `max_items`. Throws InvalidArgument for 0.
  std::vector<T> pop_batch(std::size_t max_items) const { return receive_batch(max_items, {}); }
  // If the future is canceled or destroyed before it is ready, its item returns to the front of the queue.
  Future<T> pop_async() const {
    return receive<T>(1, {}, [](CallState& result, std::span<Reader> items) {
      static_cast<detail::FutureState<T>&>(result).value.emplace(read(items.front()));
    });
  }
  // These return nothing if no item arrives within the timeout.
  std::optional<T> try_pop(std::chrono::nanoseconds timeout = {}) const {
    std::vector<T> items = receive_batch(1, timeout);
    if (items.empty()) return std::nullopt;
    return std::optional<T>(std::in_place, std::move(items.front()));
  }
  std::vector<T> try_pop_batch(std::size_t max_items, std::chrono::nanoseconds timeout = {}) const {
    return receive_batch(max_items, timeout);
  }

  std::size_t size() const { return detail::size_of_queue(actor_); }
  // Terminates the queue's actor and discards its items. Waiting operations throw ActorDied.
  Future<void> kill() const { return actor_.kill(); }

  static std::string structure() { return "queue of " + Structure::of<T>(); }
  template <class Archive>
  void serialize(Archive& archive) {
    archive(actor_);
  }

 private:
  explicit DistributedQueue(Handle<detail::QueueActor> actor) : actor_(std::move(actor)) {}

  static T read(Reader& from) {
    T item{};
    decode(from, item);
    return item;
  }
  template <class Range>
  Future<bool> send(const Range& items, detail::QueueTimeout timeout) const {
    std::vector<Writer> encoded;
    encoded.reserve(items.size());
    for (const T& item : items) encode(encoded.emplace_back(), item);
    return detail::push_to_queue(actor_, encoded, timeout);
  }
  template <class R>
  Future<R> receive(std::size_t max_items, detail::QueueTimeout timeout,
                    void (*store)(CallState&, std::span<Reader>)) const {
    auto result =
        Ref<detail::FutureState<R>>::adopt(new detail::LaterState<R>(detail::calling_lane(), nullptr));
    detail::pop_from_queue(actor_, max_items, timeout, Ref<CallState>::share(result.get()), store);
    return Future<R>(std::move(result));
  }
  std::vector<T> receive_batch(std::size_t max_items, detail::QueueTimeout timeout) const {
    auto store = [](CallState& result, std::span<Reader> items) {
      auto& values = static_cast<detail::FutureState<std::vector<T>>&>(result).value.emplace();
      for (Reader& item : items) values.push_back(read(item));
    };
    return receive<std::vector<T>>(max_items, timeout, store).get();
  }

  Handle<detail::QueueActor> actor_;
};

}  // namespace troupe
