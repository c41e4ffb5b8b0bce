// The other half of Transfer: as the home that gives out sources, and as a source.
#include <fmt/core.h>

#include "core/base/log.h"
#include "core/control/kj_error.h"
#include "runtime/objects/transfer/transfer.h"

namespace troupe {

// ---- as the home ----

PullPlan& Transfer::plan() {
  if (!plan_) plan_ = std::make_unique<PullPlan>(host_.node());
  return *plan_;
}

kj::Promise<ObjectSource> Transfer::source(const ObjectId& id, const ObjectAsker& asker) {
  if (!host_.size_of(id)) {
    return kj_exception(Error(
        ErrorKind::object_lost,
        fmt::format(
            "object {} not found on its owner node: all references to it were dropped, or the node restarted",
            to_string(id))));
  }
  if (here_.port == 0) {
    return kj_exception(
        Error(ErrorKind::unavailable,
              fmt::format("the node of object {} does not serve objects to other nodes", to_string(id))));
  }
  sweep();
  addresses_[asker.node] = {asker.host, asker.port};
  auto paf = kj::newPromiseAndFulfiller<ObjectSource>();
  asking_[{id, asker.node}] = kj::mv(paf.fulfiller);
  PullPlan::Assignments out;
  plan().want(id, asker.node, asker.failed, out);
  carry_out(std::move(out));
  return kj::mv(paf.promise);
}

void Transfer::fetched(const ObjectId& id, NodeId puller, bool whole) {
  PullPlan::Assignments out;
  plan().done(id, puller, whole, out);
  carry_out(std::move(out));
}

void Transfer::carry_out(PullPlan::Assignments assignments) {
  for (const auto& one : assignments) {
    auto at = asking_.find({one.id, one.puller});
    if (at == asking_.end()) continue;
    auto fulfiller = kj::mv(at->second);
    asking_.erase(at);
    auto size = host_.size_of(one.id);
    if (!size) {
      fulfiller->reject(kj_exception(
          Error(ErrorKind::object_lost, fmt::format("object {} no longer exists", to_string(one.id)))));
      continue;
    }
    const Address& where = one.source == host_.node() ? here_ : addresses_[one.source];
    fulfiller->fulfill(ObjectSource{one.source, where.host, where.port, *size});
  }
}

// What is told of objects that are gone is forgotten now and then.
void Transfer::sweep() {
  if (plan().objects() < swept_) return;
  plan().forget_if([this](const ObjectId& id) { return !host_.size_of(id); });
  swept_ = std::max<std::size_t>(64, 2 * plan().objects());
}

// ---- as a source ----

void Transfer::serve(kj::Own<SocketStream> stream) {
  struct Coming {
    kj::Own<SocketStream> stream;
    PullRequest request;
  };
  auto coming = std::make_shared<Coming>();
  coming->stream = kj::mv(stream);
  std::weak_ptr<int> alive = alive_;
  auto asked = coming->stream->tryRead(&coming->request, sizeof(PullRequest), sizeof(PullRequest))
                   .then([this, alive, coming](std::size_t size) {
                     if (alive.expired() || size < sizeof(PullRequest)) return;
                     Socket socket = coming->stream->release_socket();
                     if (prepare_pull_socket(socket.get())) serve(std::move(socket), coming->request);
                   });
  loop_.spawn("serving an object request",
              asked.exclusiveJoin(loop_.timer().afterDelay(kRequestTime)).catch_([](kj::Exception&&) {}));
}

void Transfer::serve(Socket socket, const PullRequest& request) {
  if (request.version != PullRequest::kVersion)
    return refuse_pull(socket.view(),
                       Error(ErrorKind::mismatch, "this node uses a different protocol version"));
  constexpr std::size_t kMaxQueued = 256;  // Each has a descriptor.
  if (sends_ < kMaxSends) return look_up(std::move(socket), request);
  if (queued_sends_.size() >= kMaxQueued)
    return refuse_pull(socket.view(), Error(ErrorKind::unavailable,
                                            "too many object transfers are in progress on the source node"));
  queued_sends_.emplace_back(std::move(socket), request);
}

void Transfer::end_send() {
  --sends_;
  if (queued_sends_.empty()) return;
  loop_.post([this, alive = std::weak_ptr<int>(alive_)] {
    if (alive.expired() || queued_sends_.empty() || sends_ >= kMaxSends) return;
    auto [socket, request] = std::move(queued_sends_.front());
    queued_sends_.pop_front();
    look_up(std::move(socket), request);
  });
}

// Each way out of this ends the send.
void Transfer::look_up(Socket socket, const PullRequest& request) {
  ++sends_;
  ObjectId id = request.id();
  if (auto at = pulls_.find(id); at != pulls_.end()) {
    Pull& pull = at->second;
    if (pull.stopping || !pull.place) end_send();
    if (pull.stopping || (!pull.place && pull.early.size() >= PullPlan::kMostServed))
      return refuse_pull(socket.view(), Error(ErrorKind::unavailable,
                                              "the source node has not received any of the object yet"));
    if (!pull.place) {
      pull.early.emplace_back(std::move(socket), request);
      return;
    }
    return serve(std::move(socket), request.from, *at->second.place, at->second.filling);
  }
  auto held = std::make_shared<Socket>(std::move(socket));
  std::weak_ptr<int> alive = alive_;
  loop_.spawn(
      "looking for an object",
      host_.pin_copy(id)
          .then([this, alive, held, id, from = request.from](std::optional<ObjectHost::Region> place) {
            if (alive.expired()) return;
            if (!place) {
              end_send();
              refuse_pull(held->view(),
                          Error(ErrorKind::unavailable, "the source node has no copy of the object"));
            } else {
              serve(std::move(*held), from, std::move(*place), nullptr);
            }
          })
          .catch_([this, alive, held](kj::Exception&& failure) {
            if (!alive.expired()) end_send();
            refuse_pull(held->view(), error_of(failure));
          }));
}

void Transfer::serve_early(Pull& pull) {
  for (auto& [socket, request] : std::exchange(pull.early, {})) serve(std::move(socket), request);
}

void Transfer::serve(Socket socket, std::uint64_t from, ObjectHost::Region place,
                     std::shared_ptr<Filling> filling) {
  PullSource source{place.file, place.offset, place.size, filling, place.bytes};
  auto job = threads_.start(
      std::move(socket), [source, from](SocketView to) { return send_object(to, source, from); },
      [this, place, filling](const Result<void>& result) {  // `place` was pinned until now
        if (!result)
          log(Level::info, fmt::format("an object transfer was interrupted: {}", result.error().message));
        auto at = passing_.find(filling.get());
        if (at != passing_.end() && --at->second.users == 0) passing_.erase(at);
        end_send();
      });
  if (job == 0) return end_send();
  if (filling) ++passing_[filling.get()].users;
}

}  // namespace troupe
