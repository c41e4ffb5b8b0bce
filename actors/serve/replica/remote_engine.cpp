#include "actors/serve/replica/remote_engine.h"

#include <optional>

#include "actors/serve/engine/event_loop.h"
#include "troupe/errors.h"

namespace troupe::serve {
namespace {

// A continuation does not run if its call fails, so the destructor reports the result.
class PendingPart {
 public:
  explicit PendingPart(EngineCall::OnPart on_part) : on_part_(std::move(on_part)) {}
  ~PendingPart() {
    post_to_engine_loop(
        [on_part = std::move(on_part_), result = std::move(part)]() mutable { on_part(std::move(result)); });
  }
  PendingPart(const PendingPart&) = delete;
  PendingPart& operator=(const PendingPart&) = delete;

  EnginePart part{.state = EnginePart::State::lost, .is_replica_lost = true};

 private:
  EngineCall::OnPart on_part_;
};

class RemoteCall final : public EngineCall {
 public:
  RemoteCall(const Handle<Replica>& actor, const EngineRequest& request) {
    try {
      parts_.emplace(actor.call<&Replica::forward>(request));
    } catch (const Failure&) {
      // read() reports it.
    }
  }

  void read(OnPart on_part) override {
    auto pending = std::make_shared<PendingPart>(std::move(on_part));
    if (!parts_) return;
    (void)parts_->next_async().then([pending = std::move(pending)](std::optional<EnginePart> part) {
      if (part) pending->part = std::move(*part);
    });
  }

 private:
  std::optional<Stream<EnginePart>> parts_;
};

}  // namespace

std::unique_ptr<EngineCall> RemoteEngine::open(const EngineRequest& request) {
  return std::make_unique<RemoteCall>(actor_, request);
}

}  // namespace troupe::serve
