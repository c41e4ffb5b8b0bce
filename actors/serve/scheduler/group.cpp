#include "actors/serve/scheduler/group.h"

#include <algorithm>
#include <future>

#include "actors/serve/engine/event_loop.h"

namespace troupe::serve {
namespace {

constexpr auto kGroupPollInterval = std::chrono::milliseconds(20);

}  // namespace

ModelGroup::ModelGroup(Deployment deployment, std::vector<MemberPlan> plans, Reasons unsupported,
                       std::shared_ptr<CurrentTable> table)
    : deployment_(std::move(deployment)),
      unsupported_(std::move(unsupported)),
      peers_(std::make_shared<Peers>(plans, unsupported_, std::move(table))) {
  for (MemberPlan& plan : plans) members_.push_back({std::move(plan)});
}

// The first member ends alone, because its background work and its shutdown may still call the others.
ModelGroup::~ModelGroup() {
  if (!is_aborted_ && members_.size() > 1) wait_until_idle(std::chrono::milliseconds(deployment_.timeout_ms));
  auto unload = [this](Member& member) {
    if (!member.host) return;
    peers_->remove(member.plan);
    if (member.host->dispatcher() != nullptr) member.host->dispatcher()->abort_all();
    member.host.reset();
  };
  unload(members_.front());
  std::vector<std::future<void>> others;
  for (Member& member : std::span(members_).subspan(1))
    others.push_back(std::async(std::launch::async, unload, std::ref(member)));
}

void ModelGroup::load(std::size_t member, const VersionShare& share,
                      const std::shared_ptr<SpareReservations>& spare, const std::stop_token& unwanted) {
  auto& [plan, host] = members_.at(member);
  host = std::make_unique<Host>(*this, share, plan.deployment, spare, std::bind_front(&Peers::serve, peers_),
                                unwanted);
  if (members_.size() > 1) host->scale(1, {});  // The others may call it while they load.
  peers_->add(plan, *host);
}

void ModelGroup::finish_loading() {
  for (const Member& member : members_) {
    if (member.plan.version == 0 || find(member.plan.name) != &member) continue;
    RepositoryModel& model = models_.emplace_back(member.host->description().model.value());
    model.versions.clear();
    for (const Member& other : members_)
      if (other.plan.name == model.name) model.versions.push_back(other.plan.version);
    std::ranges::sort(model.versions);
  }
  std::ranges::sort(models_, {}, &RepositoryModel::name);
}

const ModelGroup::Member* ModelGroup::find(std::string_view name, std::uint32_t version) const {
  const Member* found = nullptr;
  for (const Member& member : members_) {
    if (member.plan.name != name || (version != 0 && member.plan.version != version)) continue;
    if (found == nullptr || member.plan.version > found->plan.version) found = &member;
  }
  return found;
}

const RepositoryModel* ModelGroup::find_model(std::string_view name) const {
  if (name.empty() && first().deployment().name == deployment_.name) name = members_.front().plan.name;
  auto found = std::ranges::find(models_, name, &RepositoryModel::name);
  return found == models_.end() ? nullptr : &*found;
}

ErrorCounts ModelGroup::error_counts() const {
  ErrorCounts out;
  for (const Member& member : members_) {
    if (!member.plan.takes_clients) continue;
    out.successes += member.host->counts().answered;
    out.errors += member.host->counts().errors;
  }
  return out;
}

std::shared_ptr<Host> ModelGroup::enter(Host& host) {
  if (members_.size() == 1) return share(host);
  ++requests_;  // A rollout that pauses the group meanwhile sees either this request or no request at all.
  std::shared_ptr<Host> entered(&host, [self = shared_from_this()](Host*) { --self->requests_; });
  return is_paused_ ? nullptr : entered;
}

void ModelGroup::wait_while_paused(Host::IsUnwanted is_unwanted, OnOutcome resume) {
  if (waiting_ >= deployment_.queue)
    return resume({{}, 503, "too many requests wait for an update of " + deployment_.name});
  ++waiting_;
  poll_pause(Host::Clock::now() + std::chrono::milliseconds(deployment_.timeout_ms), std::move(is_unwanted),
             std::move(resume));
}

void ModelGroup::poll_pause(Host::Clock::time_point deadline, Host::IsUnwanted is_unwanted,
                            OnOutcome resume) {
  post_to_engine_loop(kGroupPollInterval, [this, self = shared_from_this(), deadline,
                                           is_unwanted = std::move(is_unwanted), resume = std::move(resume)] {
    Outcome outcome;
    if (is_aborted_)
      outcome = {{}, 503, "the gateway is shutting down"};
    else if (is_unwanted())
      outcome = {{}, 499, "the client disconnected"};
    else if (Host::Clock::now() > deadline)
      outcome = {
          {},
          504,
          "the request timed out waiting for an update that needs the resources of this version (timeout)"};
    else if (is_paused_ && !first().is_rerouting())
      return poll_pause(deadline, is_unwanted, resume);
    --waiting_;
    resume(outcome);
  });
}

bool ModelGroup::is_idle() const {
  return waiting_ == 0 && std::ranges::all_of(members_, [](const Member& member) {
           return !member.host || member.host->is_idle();
         });
}

void ModelGroup::wait_until_idle(std::chrono::milliseconds limit) const {
  auto has_work = [](const Member& member) { return member.host && !member.host->is_idle(); };
  for (auto end = Host::Clock::now() + limit;
       std::ranges::any_of(members_, has_work) && Host::Clock::now() < end;)
    std::this_thread::sleep_for(kGroupPollInterval);
}

void ModelGroup::abort_requests() {
  is_aborted_ = true;
  for (const Member& member : members_)
    if (member.host->dispatcher() != nullptr) member.host->dispatcher()->abort_all();
}

}  // namespace troupe::serve
