#include "actors/serve/replica/replica.h"

#include <sys/utsname.h>

#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>

#include "actors/serve/registry/registry.h"
#include "troupe/errors.h"
#include "troupe/runtime.h"

namespace troupe::serve {
namespace {

const LibraryClasses<Replica> known;

// A model pushes its pieces, and a stream's reader pulls them: one waits for the other.
class Pieces {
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
  ~Pieces() {
    {
      std::lock_guard lock(mutex_);
      is_unwanted_ = true;
    }
    changed_.notify_all();
    writer_.join();
  }
  Pieces(const Pieces&) = delete;
  Pieces& operator=(const Pieces&) = delete;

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

}  // namespace

std::string this_machine() {
  utsname names{};
  ::uname(&names);
  return names.nodename;
}

Signature Replica::load(const std::string& record, const ModelOptions& options) {
  Blobs blobs;
  model_ = load_model(Registry(blobs).read(record), blobs, options);
  return model_->signature();
}

Values Replica::predict(const Values& inputs) { return model_->predict(inputs); }

Generator<std::string> Replica::generate(std::string request) {
  Pieces pieces(*model_, request);
  while (auto piece = pieces.next()) co_yield std::move(*piece);
}

}  // namespace troupe::serve
