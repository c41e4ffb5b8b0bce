#include "actors/serve/replica/replica.h"

#include <sys/utsname.h>

#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>

#include "actors/serve/registry/registry.h"
#include "actors/serve/replica/inbox.h"
#include "actors/serve/replica/load_model.h"
#include "troupe/context.h"
#include "troupe/gang.h"
#include "troupe/runtime.h"

namespace troupe::serve {
namespace {

const LibraryClasses<Replica> known;

Future<EnginePart> next_part(EngineCall& call) {
  Promise<EnginePart> promise;
  Future<EnginePart> future = promise.future();
  call.read([promise](EnginePart part) mutable { promise.set_value(std::move(part)); });
  return future;
}

}  // namespace

// Connects a model, which pushes chunks, to a stream's reader, which pulls them. Each waits for the other.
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
  pool_ = nullptr;
  model_.reset();
}

ReplicaLocation Replica::location() const { return {this_machine(), context().node_name()}; }

std::vector<std::string> Replica::written_files() const {
  return pool_ != nullptr ? pool_->written_files() : std::vector<std::string>();
}

Signature Replica::load(const std::string& record, const ModelOptions& options) {
  unload();
  Blobs blobs;
  ModelOptions here = options;
  here.limits.drain = {};  // The gateway waits for the requests before it calls unload().
  model_ = load_model(Registry(blobs).read(record), blobs, here);
  pool_ = dynamic_cast<WorkerPool*>(model_.get());
  return model_->signature();
}

std::shared_ptr<Engine> Replica::ready_engine() const {
  if (pool_ == nullptr) return nullptr;
  for (std::shared_ptr<Engine>& engine : pool_->engines())
    if (engine->is_ready()) return engine;
  return nullptr;
}

ReplicaState Replica::state() {
  if (pool_ == nullptr) return {};
  if (pool_->has_engines()) pool_->resize(1);
  std::shared_ptr<Engine> engine = ready_engine();
  return {pool_->generates(), pool_->has_engines(), pool_->pipe() != nullptr, !pool_->failure().empty(),
          engine ? engine->max_concurrency() : 0};
}

Generator<EnginePart> Replica::forward(EngineRequest request) {
  std::shared_ptr<Engine> engine = ready_engine();
  EnginePart part;
  if (!engine) {
    part.state = EnginePart::State::unreachable;
    co_yield part;
    co_return;
  }
  std::unique_ptr<EngineCall> call = engine->start(request);
  request = {};
  while (part.state == EnginePart::State::more) {
    part = co_await next_part(*call);
    co_yield part;
  }
}

Generator<std::string> Replica::receive() {
  auto inbox = std::make_shared<Inbox<std::string>>();  // An empty string is the end.
  std::shared_ptr<Pipe> pipe =
      pool_->pipe()({[inbox](std::string_view bytes) { inbox->push(std::string(bytes)); },
                     [inbox](bool) { inbox->push(""); }});
  pipe_ = pipe;
  for (std::string bytes = co_await inbox->next(); !bytes.empty(); bytes = co_await inbox->next())
    co_yield std::move(bytes);
}

void Replica::send(std::string bytes) {
  if (std::shared_ptr<Pipe> pipe = pipe_.lock()) pipe->write(std::move(bytes));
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
