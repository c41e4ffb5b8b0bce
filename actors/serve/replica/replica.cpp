#include "actors/serve/replica/replica.h"

#include <sys/utsname.h>

#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>

#include "actors/serve/registry/registry.h"
#include "troupe/context.h"
#include "troupe/errors.h"
#include "troupe/gang.h"
#include "troupe/runtime.h"

namespace troupe::serve {
namespace {

const LibraryClasses<Replica> known;

}  // namespace

// A model pushes its pieces, and a stream's reader pulls them: one waits for the other.
class Replica::Pieces {
 public:
  Pieces(Model& model, const std::string& request)
      : writer_([this, &model, request] {
          std::exception_ptr failure;
          try {
            model.generate(request, [this](const std::string& piece) { return put(piece); });
          } catch (...) {
            failure = std::current_exception();
          }
          std::lock_guard lock(mutex_);
          failure_ = failure;
          has_ended_ = true;
          changed_.notify_all();
        }) {}
  ~Pieces() { stop(); }
  Pieces(const Pieces&) = delete;
  Pieces& operator=(const Pieces&) = delete;

  void stop() {
    {
      std::lock_guard lock(mutex_);
      is_unwanted_ = true;
    }
    changed_.notify_all();
    if (writer_.joinable()) writer_.join();
  }

  std::optional<std::string> next() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return piece_ || has_ended_; });
    if (!piece_ && failure_) std::rethrow_exception(failure_);
    changed_.notify_all();
    return std::exchange(piece_, {});
  }

 private:
  bool put(const std::string& piece) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return !piece_ || is_unwanted_; });
    if (is_unwanted_) return false;
    piece_ = piece;
    changed_.notify_all();
    return true;
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<std::string> piece_;
  std::exception_ptr failure_;
  bool has_ended_ = false, is_unwanted_ = false;
  std::thread writer_;
};

std::string this_machine() {
  utsname names{};
  ::uname(&names);
  return names.nodename;
}

// The handler of on_preempt() outlives the actor.
struct Replica::Eviction {
  Promise<std::chrono::steady_clock::time_point> deadline;
  std::mutex mutex;
  std::condition_variable changed;
  bool has_actor = true;
};

Replica::Replica() : eviction_(std::make_shared<Eviction>()) {
  on_preempt([eviction = eviction_](std::chrono::milliseconds left) {
    std::unique_lock lock(eviction->mutex);
    if (eviction->has_actor) eviction->deadline.set_value(std::chrono::steady_clock::now() + left);
    eviction->changed.wait_for(lock, left, [&] { return !eviction->has_actor; });
  });
}

Replica::~Replica() {
  unload();
  std::lock_guard lock(eviction_->mutex);
  eviction_->has_actor = false;
  eviction_->changed.notify_all();
}

// The continuation runs only after the request in progress.
Future<std::int64_t> Replica::eviction() {
  return eviction_->deadline.future().then(
      [](std::chrono::steady_clock::time_point deadline) -> std::int64_t {
        return (deadline - std::chrono::steady_clock::now()) / std::chrono::milliseconds(1);
      });
}

// The next call can arrive before the cancellation of a stream.
void Replica::stop_generation() {
  if (auto pieces = generation_.lock()) pieces->stop();
}

void Replica::unload() {
  stop_generation();
  model_.reset();
}

ReplicaLocation Replica::location() const { return {this_machine(), context().node_name()}; }

Signature Replica::load(const std::string& record, const ModelOptions& options) {
  Blobs blobs;
  model_ = load_model(Registry(blobs).read(record), blobs, options);
  return model_->signature();
}

Values Replica::predict(const Values& inputs) {
  stop_generation();
  return model_->predict(inputs);
}

Generator<std::string> Replica::generate(std::string request) {
  stop_generation();
  auto pieces = std::make_shared<Pieces>(*model_, request);
  generation_ = pieces;
  while (auto piece = pieces->next()) co_yield std::move(*piece);
}

}  // namespace troupe::serve
