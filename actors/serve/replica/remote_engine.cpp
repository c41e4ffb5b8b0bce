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

// The stream belongs to the engine loop.
class RemotePipe final : public Pipe {
 public:
  RemotePipe(Handle<Replica> actor, Receiver receiver) : actor_(std::move(actor)) {
    reading_ = std::make_shared<Reading>(Reading{std::move(receiver), actor_.call<&Replica::receive>()});
    read(reading_);
  }
  ~RemotePipe() override {
    run_on_engine_loop([reading = std::move(reading_)] {});
  }
  RemotePipe(const RemotePipe&) = delete;
  RemotePipe& operator=(const RemotePipe&) = delete;

  void write(std::string bytes) override try {
    (void)actor_.call<&Replica::send>(std::move(bytes));
  } catch (const Failure&) {
    reading_->receiver.on_end(true);
  }

 private:
  struct Reading {
    Receiver receiver;
    Stream<std::string> bytes;
  };

  static void read(const std::shared_ptr<Reading>& reading) {
    auto pending = std::make_shared<PendingPart>([weak = std::weak_ptr(reading)](const EnginePart& part) {
      std::shared_ptr<Reading> same = weak.lock();
      if (!same) return;
      if (part.state != EnginePart::State::more) return same->receiver.on_end(part.is_replica_lost);
      same->receiver.on_bytes(part.data);
      read(same);
    });
    (void)reading->bytes.next_async().then([pending = std::move(pending)](std::optional<std::string> bytes) {
      pending->part = bytes ? EnginePart{.data = std::move(*bytes)} : EnginePart{EnginePart::State::lost};
    });
  }

  const Handle<Replica> actor_;
  std::shared_ptr<Reading> reading_;
};

}  // namespace

std::unique_ptr<Pipe> open_remote_pipe(const Handle<Replica>& actor, Pipe::Receiver receiver) {
  return std::make_unique<RemotePipe>(actor, std::move(receiver));
}

std::unique_ptr<EngineCall> RemoteEngine::open(const EngineRequest& request) {
  return std::make_unique<RemoteCall>(actor_, request);
}

}  // namespace troupe::serve
