// Only programs that use a queue link this file, and thereby register its actor class.
#include "troupe/distributed_queue.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <limits>

#include "actors/api/internal/coordinator.h"
#include "runtime/process/process.h"

namespace troupe::detail {

// A serialized item, with the objects and tensors that it refers to.
class QueueItem {
 public:
  QueueItem() = default;
  explicit QueueItem(const Writer& item)
      : bytes_(reinterpret_cast<const char*>(item.bytes().data()), item.size()),
        attachments_(item.has_attachments() ? *item.attachments() : Attachments()) {}

  std::size_t frame_size() const { return bytes_.size() + kOverhead * (1 + attachments_.size()); }
  Reader reader() const { return Reader(std::as_bytes(std::span(bytes_)), &attachments_); }

  static std::string structure() { return "queue item"; }
  template <class Archive>
  void save(Archive& archive) const {
    Places places;
    if constexpr (requires { archive.writer(); }) {
      for (const auto& one : attachments_) places.emplace_back(archive.writer().attach(one), one->kind());
    }
    archive(bytes_, places);
  }
  template <class Archive>
  void load(Archive& archive) {
    Places places;
    archive(bytes_, places);
    if constexpr (requires { archive.reader(); }) {
      for (auto [index, kind] : places)
        attachments_.push_back(Ref<Attachment>::share(&archive.reader().attachment(index, kind)));
    }
  }

 private:
  using Places = std::vector<std::pair<std::uint64_t, Attachment::Kind>>;
  static constexpr std::size_t kOverhead = 32;

  std::string bytes_;
  Attachments attachments_;
};

using QueueItems = std::vector<QueueItem>;
constexpr std::size_t kMaxQueueBatchBytes = 32 << 20;  // A batch must fit into a frame.

class QueueActor {
 public:
  QueueActor(std::uint64_t capacity, std::string structure)
      : capacity_(capacity > 0 ? capacity : std::numeric_limits<std::uint64_t>::max()),
        structure_(std::move(structure)) {}

  Future<bool> push(QueueItems items, WaitLimit timeout) {
    if (items.size() <= capacity_) return producers_.add(std::move(items), timeout);
    Promise<bool> refusal;
    refusal.set_error(Error(ErrorKind::invalid_argument,
                            fmt::format("a batch must not exceed the queue's capacity of {} items, got {}",
                                        capacity_, items.size())));
    return refusal.future();
  }
  Future<QueueItems> pop(RequestTicket ticket, std::uint64_t max_items, WaitLimit timeout) {
    return consumers_.add({ticket, max_items}, timeout);
  }
  void withdraw(RequestTicket ticket) { consumers_.withdraw(ticket); }
  // The queue may exceed its capacity by these items.
  void put_back(QueueItems items) {
    items_.insert(items_.begin(), std::move_iterator(items.begin()), std::move_iterator(items.end()));
    serve();
  }
  std::uint64_t size() const { return items_.size(); }
  std::string item_structure() const { return structure_; }

 private:
  struct Consumer {
    RequestTicket ticket;
    std::uint64_t max_items;
  };

  void serve() {
    while (serve_producer() || serve_consumer()) {
    }
  }
  bool serve_producer() {
    QueueItems* batch = producers_.front();
    if (batch == nullptr || items_.size() + batch->size() > capacity_) return false;
    std::move(batch->begin(), batch->end(), std::back_inserter(items_));
    producers_.answer_front(true);
    return true;
  }
  bool serve_consumer() {
    const Consumer* consumer = consumers_.front();
    if (consumer == nullptr || items_.empty()) return false;
    QueueItems batch;
    for (std::size_t bytes = 0; !items_.empty() && batch.size() < consumer->max_items; items_.pop_front()) {
      bytes += items_.front().frame_size();
      if (bytes > kMaxQueueBatchBytes && !batch.empty()) break;
      batch.push_back(std::move(items_.front()));
    }
    consumers_.answer_front(std::move(batch));
    return true;
  }

  std::uint64_t capacity_;
  std::string structure_;
  std::deque<QueueItem> items_;
  WaitList<QueueItems, bool> producers_{[this] { serve(); }};
  WaitList<Consumer, QueueItems> consumers_{[this] { serve(); }};
};

}  // namespace troupe::detail

template <>
inline constexpr auto troupe::actor<troupe::detail::QueueActor> =
    troupe::describe<troupe::detail::QueueActor>("troupe::DistributedQueue")
        .constructor<std::uint64_t, std::string>()
        .methods<&troupe::detail::QueueActor::push, &troupe::detail::QueueActor::pop,
                 &troupe::detail::QueueActor::withdraw, &troupe::detail::QueueActor::put_back,
                 &troupe::detail::QueueActor::size, &troupe::detail::QueueActor::item_structure>()
        .concurrent(std::numeric_limits<int>::max())
        .shared();

namespace troupe::detail {
namespace {

const LibraryClasses<QueueActor> queue_class;

Handle<QueueActor> with_checked_items(Handle<QueueActor> queue, const std::string& name,
                                      const std::string& structure) {
  std::string actual = queue.call<&QueueActor::item_structure>().get();
  if (actual == structure) return queue;
  throw_failure(Error(ErrorKind::invalid_argument,
                      fmt::format("the queue \"{}\" has items of the structure {}, but {} was requested",
                                  name, actual, structure)));
}

void store_items(CallState& result, const QueueItems& items, void (*store)(CallState&, std::span<Reader>)) {
  std::vector<Reader> readers;
  for (const QueueItem& item : items) readers.push_back(item.reader());
  try {
    store(result, readers);
    result.finish_value();
  } catch (...) {
    result.fail(codec_error(ErrorKind::internal, "an item of the queue could not be decoded"));
  }
}

}  // namespace

Handle<QueueActor> create_queue(std::size_t capacity, const ActorOptions& options,
                                const std::string& structure) {
  auto queue = spawn_coordinator<QueueActor>("queue", options, std::uint64_t{capacity}, structure);
  return options.get_or_create() ? with_checked_items(queue, options.name(), structure) : queue;
}

Handle<QueueActor> find_queue(const std::string& name, const std::string& structure) {
  return with_checked_items(troupe::find<QueueActor>(name), name, structure);
}

Future<bool> push_to_queue(const Handle<QueueActor>& queue, std::span<const Writer> items,
                           QueueTimeout timeout) {
  QueueItems batch(items.begin(), items.end());
  std::size_t bytes = 0;
  for (const QueueItem& item : batch) bytes += item.frame_size();
  if (bytes > kMaxQueueBatchBytes) {
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("an item or batch of a queue must not exceed {} bytes, got {}; push an "
                                    "ObjectRef instead",
                                    kMaxQueueBatchBytes, bytes)));
  }
  return queue.call<&QueueActor::push>(std::move(batch), timeout);
}

// Canceling the call could discard a reply that is on its way. The result therefore follows `interest`
// instead of the call, and a cancellation only asks the actor to reply at once.
void pop_from_queue(const Handle<QueueActor>& queue, std::size_t max_items, QueueTimeout timeout,
                    Ref<CallState> result, void (*store)(CallState&, std::span<Reader>)) {
  if (max_items == 0) throw_failure(Error(ErrorKind::invalid_argument, "max_items must be >= 1, got 0"));
  RequestTicket ticket = new_request_ticket();
  auto call = queue.call<&QueueActor::pop>(ticket, std::uint64_t{max_items}, timeout).release();
  call->cancel_at_exit();
  Promise<void> interest;
  auto followed = interest.future().release();
  result->follow(followed.get());
  when_done(followed, [queue, ticket](const CallState& ended) {
    if (ended.status() == CallState::kFailed && Process::running())
      (void)queue.call<&QueueActor::withdraw>(ticket);
  });
  when_done(call,
            [queue, interest, store, result = std::move(result)](FutureState<QueueItems>& reply) mutable {
              result->follow(nullptr);
              interest.set_value();
              if (reply.status() == CallState::kFailed) return result->fail(reply.error());
              if (!result->done() && result->is_shared()) return store_items(*result, *reply.value, store);
              if (!reply.value->empty() && Process::running())
                (void)queue.call<&QueueActor::put_back>(std::move(*reply.value));
            });
}

std::size_t size_of_queue(const Handle<QueueActor>& queue) { return queue.call<&QueueActor::size>().get(); }

}  // namespace troupe::detail
