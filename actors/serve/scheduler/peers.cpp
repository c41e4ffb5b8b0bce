#include "actors/serve/scheduler/peers.h"

#include <fmt/core.h>

#include "actors/serve/engine/event_loop.h"
#include "actors/serve/protocol/packed_values.h"
#include "actors/serve/scheduler/table.h"

namespace troupe::serve {
namespace {

constexpr auto kLoadingPeerInterval = std::chrono::milliseconds(20);

struct PeerAddress {
  std::string operation, deployment, member;
  std::uint32_t version = 0;
  std::string rest;

  static PeerAddress of(const Frame& call) {
    constexpr std::size_t kFields = 5;
    std::vector<std::string> fields = split_fields(call.head, kFields);
    fields.resize(kFields);
    return {fields[0], fields[1], fields[2],
            static_cast<std::uint32_t>(std::strtoul(fields[3].c_str(), nullptr, 10)), std::move(fields[4])};
  }

  std::string describe_member() const {
    return fmt::format("'{}'{}", member, version > 0 ? fmt::format(" with the version {}", version) : "");
  }
};

void refuse_peer(Caller& caller, const Outcome& outcome) {
  caller.send(FrameKind::fail, FrameFailure{outcome.status, false, outcome.why}.to_head(), "");
}

// What a call to another group keeps alive, and how it is routed again. Both are empty within a group.
struct PeerRoute {
  std::shared_ptr<Host> entered{};
  std::function<void()> again{};

  void fail(Caller& caller, const Outcome& outcome) const {
    outcome.is_rerouted&& again ? again() : refuse_peer(caller, outcome);
  }
};

// Passes on the frames of a method's response. A failure keeps its body, which is the pickled exception.
class MethodRelay final : public ResponseReader {
 public:
  MethodRelay(std::shared_ptr<Caller> caller, PeerRoute route)
      : caller_(std::move(caller)), route_(std::move(route)) {}

  void start_attempt() override {}
  std::optional<Outcome> read(const EnginePart& part) override {
    has_output_ = true;
    is_answered_ = part.state == EnginePart::State::complete;
    FrameKind kind = part.status != 200 ? FrameKind::fail : is_answered_ ? FrameKind::end : FrameKind::part;
    caller_->send(kind, part.head, part.data);
    return link_outcome(part);
  }
  void finish(const Outcome& outcome) override {
    if (!is_answered_) route_.fail(*caller_, outcome);
  }
  bool has_output() const override { return has_output_; }
  bool is_unwanted() const override { return caller_->is_unwanted(); }
  bool is_congested() const override { return caller_->is_congested(); }

 private:
  const std::shared_ptr<Caller> caller_;
  const PeerRoute route_;
  bool has_output_ = false;
  bool is_answered_ = false;
};

void infer_for_peer(Host& host, const PeerAddress& address, const Frame& call,
                    const std::shared_ptr<Caller>& caller, const PeerRoute& route) {
  std::vector<std::string> fields = split_fields(address.rest);
  fields.resize(std::max<std::size_t>(fields.size(), 2));
  InferRequest request{
      .id = fields[1], .inputs = unpack_values(call.body), .outputs = {}, .parameters = fields[0]};
  for (const std::string& name : std::span(fields).subspan(2)) request.outputs.push_back({name});
  const std::optional<RepositoryModel>& model = host.description().model;
  if (model) model->address(request);
  match(request, host.signature(), host.deployment().name);
  TensorStream stream;
  if (model && model->is_decoupled) {
    stream = {[caller](const Values& response) { caller->send(FrameKind::part, "", pack_values(response)); },
              [caller] { return caller->is_congested(); }};
  }
  host.predict(
      std::move(request.inputs), 0, {}, [caller] { return caller->is_unwanted(); },
      [caller, route](const Outcome& outcome) {
        if (outcome.status != 200) return route.fail(*caller, outcome);
        caller->send(FrameKind::end, "", pack_values(outcome.outputs));
      },
      std::move(stream));
}

void call_host(Host& host, const PeerAddress& address, const Frame& call,
               const std::shared_ptr<Caller>& caller, PeerRoute route = {}) try {
  const std::string& name = host.deployment().name;
  if (!address.deployment.empty() && !host.deployment().filter.judge.empty())
    throw BadRequest(fmt::format("{} has a filter, so it answers no handle; use its OpenAI API", name), 403);
  if (address.operation == "method") {
    if (!host.description().links("method"))
      throw BadRequest(
          fmt::format("{} is no class of troupe.serve; for a model, use get_model_handle()", name));
    return host.dispatch(
        {.path = "", .body = call.body, .is_stream = true, .head = join_fields({"method", address.rest})}, {},
        std::make_shared<MethodRelay>(caller, std::move(route)));
  }
  if (address.operation == "describe")
    return caller->send(FrameKind::end, "", host.description().model.value().json);
  if (host.uses_engine() || host.is_application())
    throw BadRequest(fmt::format("{} takes no tensors; use get_app_handle() or an HTTP client", name));
  infer_for_peer(host, address, call, caller, route);
} catch (const std::exception& failure) {
  refuse_peer(*caller, outcome_of(failure));
}

}  // namespace

std::shared_ptr<const Table> CurrentTable::get() const {
  std::lock_guard lock(mutex_);
  return table_;
}

void CurrentTable::set(std::shared_ptr<const Table> table) {
  std::lock_guard lock(mutex_);
  table_.swap(table);
}

void call_deployment(const std::shared_ptr<CurrentTable>& table, const Frame& call,
                     const std::shared_ptr<Caller>& caller) {
  const PeerAddress address = PeerAddress::of(call);
  std::shared_ptr<const Table> now = table->get();
  const Served* served = now ? now->find(address.deployment) : nullptr;
  if (served == nullptr && (!now || now->pending.contains(address.deployment)))
    return refuse_peer(*caller,
                       {{}, 503, fmt::format("the deployment {} is not serving yet", address.deployment)});
  if (served == nullptr)
    return refuse_peer(*caller,
                       {{}, 404, fmt::format("the deployment {} does not exist", address.deployment)});
  ModelGroup& group = served->any().host->group();
  const ModelGroup::Member* member =
      address.member.empty() ? &group.members().front() : group.find(address.member, address.version);
  if (member == nullptr ||
      (address.member.empty() && !group.models().empty() && group.find_model("") == nullptr)) {
    return refuse_peer(*caller, {{},
                                 404,
                                 fmt::format("the deployment {} has no member {}", address.deployment,
                                             address.describe_member())});
  }
  PeerRoute route{group.enter(*member->host),
                  [table, call, caller] { call_deployment(table, call, caller); }};
  if (route.entered) return call_host(*member->host, address, call, caller, std::move(route));
  group.wait_while_paused([caller] { return caller->is_unwanted(); },
                          [route, caller](const Outcome& outcome) {
                            outcome.status == 200 ? route.again() : refuse_peer(*caller, outcome);
                          });
}

Peers::Peers(const std::vector<MemberPlan>& plans, std::map<std::string, std::string> unsupported,
             std::shared_ptr<CurrentTable> table)
    : unsupported_(std::move(unsupported)), table_(std::move(table)) {
  for (const MemberPlan& plan : plans) hosts_[{plan.name, plan.version}] = nullptr;
}

void Peers::add(const MemberPlan& plan, Host& host) {
  std::lock_guard lock(mutex_);
  hosts_[{plan.name, plan.version}] = &host;
}

void Peers::remove(const MemberPlan& plan) {
  std::lock_guard lock(mutex_);
  hosts_.erase({plan.name, plan.version});
}

void Peers::serve(const Frame& call, const std::shared_ptr<Caller>& caller) {
  const PeerAddress address = PeerAddress::of(call);
  if (!address.deployment.empty()) return call_deployment(table_, call, caller);
  std::shared_lock lock(mutex_);
  auto found = hosts_.upper_bound({address.member, address.version > 0 ? address.version : UINT32_MAX});
  if (found == hosts_.begin() || (--found)->first.first != address.member ||
      (address.version > 0 && found->first.second != address.version)) {
    auto reason = unsupported_.find(address.member);
    return refuse_peer(*caller, {{},
                                 404,
                                 reason != unsupported_.end()
                                     ? reason->second
                                     : "the deployment has no member " + address.describe_member()});
  }
  if (found->second != nullptr) return call_host(*found->second, address, call, caller);
  // The caller leaves if the load fails or exceeds its limit.
  if (!caller->is_unwanted())
    post_to_engine_loop(kLoadingPeerInterval,
                        [self = shared_from_this(), call, caller] { self->serve(call, caller); });
}

}  // namespace troupe::serve
