#include "actors/serve/gateway/gateway.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <future>
#include <set>

#include "actors/serve/registry/registry.h"
#include "actors/serve/rollout/rollout.h"
#include "troupe/context.h"
#include "troupe/errors.h"
#include "troupe/gang.h"
#include "troupe/runtime.h"

namespace troupe::serve {
namespace {

const LibraryClasses<Gateway> known;

constexpr auto kCleanupInterval = std::chrono::milliseconds(100);
constexpr std::size_t kMaxKept = 10;  // The number of generations whose files are kept for a rollback.
constexpr auto kFinalDrainTimeout = std::chrono::seconds(5);
// How long a gateway on a drained node keeps serving while its readiness check fails.
constexpr std::chrono::milliseconds kMaxUnreadyPeriod = std::chrono::seconds(15);

void add_note(DeploymentState& state, const std::string& note) {
  if (!note.empty() && state.note.find(note) == std::string::npos)
    state.note += (state.note.empty() ? "" : "; ") + note;
}

// Adds the health of the replicas to the state of a live deployment.
void describe_replicas(const Served& served, DeploymentState& state) {
  for (const Served::Version& version : served.versions) {
    for (const auto& [plan, host] : version.host->group().members()) {
      if (host->pool() == nullptr) continue;
      std::string title = plan.title(version.number);
      std::uint32_t wanted = host->wanted_replicas();
      state.is_unavailable |= host->is_unavailable();
      if (std::string failure = host->pool()->failure(); !failure.empty()) {
        state.note = fmt::format("a replica of {} failed to load and is retried: {}", title, failure);
      } else if (host->ready_replicas() < wanted && state.note.empty()) {
        std::string needs = ReplicaNeeds::of(host->deployment()).describe();
        state.note =
            fmt::format("{} of {} replicas of {} are ready; the others are loading{}", host->ready_replicas(),
                        wanted, title, needs.empty() ? "" : " or waiting for resources (" + needs + ")");
      }
    }
  }
  for (const Served::Version& version : served.versions) {
    for (const auto& [name, why] : version.host->group().unsupported()) add_note(state, why);
    for (const auto& [plan, host] : version.host->group().members()) {
      add_note(state, host->description().warning);
      if (std::string refusal = host->batching_refusal(); !refusal.empty())
        add_note(state, plan.name.empty() ? refusal : plan.name + ": " + refusal);
    }
  }
}

// An application has as many replicas as it has complete sets of members, and a repository as its largest
// model.
void count_members(const ModelGroup& group, VersionCounts all, std::vector<VersionCounts>& to) {
  const bool is_repository = !group.models().empty();
  all.replicas = is_repository ? 0 : UINT32_MAX;
  for (const auto& [plan, host] : group.members()) {
    const Host::Counts& counts = host->counts();
    const std::uint32_t sets =
        plan.scaling ? group.deployment().replicas : host->ready_replicas() / plan.instances;
    all.replicas =
        is_repository ? std::max(all.replicas, host->ready_replicas()) : std::min(all.replicas, sets);
    all.answered += plan.takes_clients ? counts.answered.load() : 0;
    all.failed += plan.takes_clients ? counts.failed.load() : 0;
    if (!plan.name.empty())
      to.push_back({all.deployment, all.number, all.is_shadow, host->ready_replicas(), counts.answered,
                    counts.failed, plan.name});
  }
  to.push_back(std::move(all));
}

}  // namespace

// The handler of on_preempt() outlives the gateway.
struct Gateway::Eviction {
  std::mutex mutex;
  Gateway* gateway = nullptr;
};

Gateway::Gateway(const GatewayOptions& options, bool is_actor)
    : options_(options), eviction_(std::make_shared<Eviction>()), listeners_(options, router_) {
  if (is_actor) status_publisher_.emplace();
  {
    std::lock_guard lock(mutex_);
    add_loader();
  }
  if (!is_actor) return;
  eviction_->gateway = this;
  on_preempt([eviction = eviction_](std::chrono::milliseconds left) {
    std::lock_guard lock(eviction->mutex);
    if (eviction->gateway != nullptr) eviction->gateway->leave_node(left);
  });
}

Gateway::~Gateway() {
  {
    std::lock_guard lock(mutex_);
    ends_ = true;
    for (auto& [name, latest] : latest_) latest.request_stop();
  }
  has_update_.notify_all();
  for (std::thread& loader : loaders_) loader.join();
  current_table_->set(nullptr);
  // Streams that do not finish in time end with an error event, which must still be sent.
  std::future<void> drained =
      std::async(std::launch::async, [this] { listeners_.drain(kFinalDrainTimeout); });
  drained.wait_for(kFinalDrainTimeout - std::chrono::seconds(1));
  abort_dispatched();
  drained.wait();
  abort_dispatched();
  std::lock_guard lock(eviction_->mutex);
  eviction_->gateway = nullptr;
}

// These requests have no thread of the gateway, so they would outlive it.
void Gateway::abort_dispatched() {
  std::set<std::shared_ptr<Host>> hosts;
  {
    std::lock_guard lock(mutex_);
    hosts = retired_;
    for (const auto& table : old_) hosts.merge(table->hosts());
    hosts.merge(table_->hosts());
  }
  for (const auto& host : hosts) host->group().abort_requests();
  // The calls of handles keep their group alive, and a group must not end on a thread that serves it.
  auto is_busy = [](const auto& host) { return !host->group().is_idle(); };
  for (auto end = Host::Clock::now() + std::chrono::seconds(1);
       std::ranges::any_of(hosts, is_busy) && Host::Clock::now() < end;)
    std::this_thread::sleep_for(kCleanupInterval);
}

// Load balancers get time to notice the failing readiness check before the port closes.
void Gateway::leave_node(std::chrono::milliseconds left) {
  auto unready = std::min(left / 2, kMaxUnreadyPeriod);
  {
    std::unique_lock lock(mutex_);
    auto table = std::make_shared<Table>(*table_);
    table->is_draining = true;
    publish(std::move(table));
    has_update_.wait_for(lock, unready, [this] { return ends_; });
  }
  listeners_.drain(left - unready);
}

// Requires the lock.
void Gateway::publish(std::shared_ptr<Table> table) {
  table->has_started = !table->served.empty() && (table->has_started || !table->is_loading());
  old_.push_back(std::exchange(table_, std::move(table)));
  if (!ends_) current_table_->set(table_);
}

std::shared_ptr<const Table> Gateway::table() const {
  std::lock_guard lock(mutex_);
  return table_;
}

GatewayView Gateway::apply(const Wanted& wanted) {
  listeners_.keys().update(wanted.keys);
  {
    std::lock_guard lock(mutex_);
    if (wanted.generation > generation_) {
      generation_ = wanted.generation;
      auto next = std::make_shared<Table>(*table_);
      next->is_configured = true;
      next->pending.clear();
      next->aliases.clear();
      next->route_prefixes.clear();
      std::set<std::string> names;
      for (const Deployment& deployment : wanted.deployments) {
        names.insert(deployment.name);
        for (const std::string& alias : deployment.aliases()) next->aliases[alias] = deployment.name;
        if (!deployment.route_prefix.empty()) next->route_prefixes[deployment.name] = deployment.route_prefix;
        auto& now = wanted_[deployment.name];
        if (now == deployment && states_[deployment.name].failure.empty()) continue;
        now = deployment;
        states_[deployment.name] = {deployment.name, generation_, false, ""};
        schedule_load(deployment);
      }
      for (const Deployment& deployment : wanted.deployments)
        if (next->find(deployment.name) == nullptr) next->pending.insert(deployment.name);
      std::erase_if(next->failed, [&](const std::string& name) { return next->pending.count(name) == 0; });
      publish(std::move(next));
      for (auto& [name, deployment] : wanted_)
        if (names.count(name) == 0) {
          Deployment none;
          none.name = name;
          schedule_load(none);
        }
      std::erase_if(wanted_, [&](const auto& one) { return names.count(one.first) == 0; });
      has_update_.notify_all();
    }
  }
  GatewayView out = view();
  if (status_publisher_ && !out.address.empty()) status_publisher_->show(*table(), out.address);
  return out;
}

// Requires the lock. It cancels any earlier load for this name.
void Gateway::schedule_load(const Deployment& deployment) {
  std::stop_source unwanted;
  std::exchange(latest_[deployment.name], unwanted).request_stop();
  std::erase_if(loading_, [&](const Loading& one) { return one.deployment.name == deployment.name; });
  loading_.push_back({deployment, generation_, unwanted});
}

void Gateway::add_loader() {
  ++idle_loaders_;
  loaders_.emplace_back([this] { load_all(); });
}

void Gateway::occupy_loader(const std::function<void()>& step) {
  if (--idle_loaders_ == 0 && !ends_) add_loader();
  step();
  ++idle_loaders_;
}

void Gateway::load_all() {
  std::unique_lock lock(mutex_);
  while (!ends_) {
    auto next = std::find_if(loading_.begin(), loading_.end(), [&](const Loading& one) {
      return busy_.count(one.deployment.name) == 0 && std::chrono::steady_clock::now() >= one.not_before;
    });
    if (next != loading_.end()) {
      Loading one = std::move(*next);
      loading_.erase(next);
      busy_.insert(one.deployment.name);
      occupy_loader([&] { change(one, lock); });
      busy_.erase(one.deployment.name);
      has_update_.notify_all();
      continue;
    }
    if (old_.empty() && retired_.empty() && loading_.empty())
      has_update_.wait(lock);
    else
      has_update_.wait_for(lock, kCleanupInterval);
    if (std::vector<std::shared_ptr<Host>> unused = take_unused_hosts(); !unused.empty()) {
      has_update_.notify_all();
      occupy_loader([&] {
        lock.unlock();
        unused.clear();
        lock.lock();
      });
    }
  }
}

void Gateway::change(const Loading& next, std::unique_lock<std::mutex>& lock) {
  const std::string& name = next.deployment.name;
  if (next.deployment.versions.empty()) {
    if (wanted_.count(name) > 0) return;  // It was deployed again meanwhile.
    states_.erase(name);
    latest_.erase(name);
    spare_.erase(name);
    watches_.erase(name);
    show(name, nullptr);
    lock.unlock();
    keep_files(next, nullptr);
    lock.lock();
    return;
  }
  if (!is_latest(next)) return;
  lock.unlock();
  std::string failure = roll_out(next);
  lock.lock();
  if (!is_latest(next) || failure.empty()) return;
  if (failure != states_[name].failure) telemetry::tell_end("deploying " + name, failure, true);
  states_[name] = {name, next.generation, false, failure};
  if (next.unwanted.stop_requested()) return;
  if (table_->pending.count(name) > 0) {
    auto table = std::make_shared<Table>(*table_);
    table->failed.insert(name);
    publish(std::move(table));
  }
  // Retries until the deployment changes, because the failure may be temporary.
  Backoff backoff = next.backoff;
  auto due = std::chrono::steady_clock::now() + backoff.next();
  loading_.push_back({next.deployment, next.generation, next.unwanted, backoff, due});
}

// Requires the lock. Returns false if the deployment has changed again.
bool Gateway::is_latest(const Loading& loading) const {
  auto found = states_.find(loading.deployment.name);
  return found != states_.end() && found->second.generation == loading.generation;
}

std::string Gateway::roll_out(const Loading& next) try {
  const std::string& name = next.deployment.name;
  Served previous;
  std::shared_ptr<SpareReservations> spare;
  {
    std::lock_guard lock(mutex_);
    if (const Served* found = table_->find(name)) previous = *found;
    spare = spare_.try_emplace(name, std::make_shared<SpareReservations>()).first->second;
  }
  auto route = [&](const Served& served) {
    std::lock_guard lock(mutex_);
    show(name, &served);
  };
  auto report = [&](const std::string& progress) {
    std::lock_guard lock(mutex_);
    if (is_latest(next)) states_[name].note = progress;
  };
  Rollout rollout(next.deployment, previous, spare, current_table_, next.unwanted.get_token(),
                  {route, report});
  const Served& served = rollout.run();
  keep_files(next, &served);
  {
    std::lock_guard lock(mutex_);
    if (!is_latest(next)) return "";
    show(name, &served);
    watch_errors(next.deployment, previous, served);
  }
  rollout.commit();
  std::lock_guard lock(mutex_);
  if (is_latest(next)) states_[name] = {name, next.generation, true, "", rollout.warning()};
  return "";
} catch (const Failure& failure) {
  return failure.error().message;
} catch (const std::exception& failure) {
  return failure.what();
}

// Requires the lock.
void Gateway::watch_errors(const Deployment& deployment, const Served& previous, const Served& next) {
  std::erase_if(watches_, [&](const auto& entry) {
    if (entry.first != deployment.name) return false;
    return !deployment.rollback.is_enabled || !next.answers_with(*entry.second.host);
  });
  if (previous.versions.empty()) return;
  ErrorCounts baseline;
  for (const Served::Version& version : previous.versions) {
    baseline.successes += version.host->group().error_counts().successes;
    baseline.errors += version.host->group().error_counts().errors;
  }
  for (const Served::Version& version : next.versions) {
    if (previous.answers_with(*version.host)) continue;
    ErrorWatch errors(deployment.rollback, baseline, version.host->group().error_counts(),
                      Host::Clock::now());
    watches_.emplace(deployment.name, Watch{version.host, errors});
  }
}

// Requires the lock.
std::string Gateway::find_regression(const std::string& name) const {
  for (auto [watch, end] = watches_.equal_range(name); watch != end; ++watch) {
    const Host& host = *watch->second.host;
    if (std::string why = watch->second.errors.update(host.group().error_counts(), Host::Clock::now());
        !why.empty())
      return host.version().name() + " " + why;
  }
  return "";
}

// Binds the model's blobs to a name, so that this machine's garbage collection keeps them.
void Gateway::keep_files(const Loading& done, const Served* served) try {
  Blobs blobs;
  std::string directory =
      "serving/" + std::to_string(options_.port) + "/" + stored_name(done.deployment.name);
  if (served != nullptr) {
    std::vector<std::string> needed;
    for (const std::string& blob : done.deployment.warmup_blobs)
      if (blobs.has(blob)) needed.push_back(blob);
    auto keep = [&](const ModelVersion& version) {
      needed.push_back(version.record);
      for (const ModelFile& file : version.files)
        if (blobs.has(file.blob)) needed.push_back(file.blob);  // Others are only on the replicas' machines.
    };
    for (const auto* all : {&served->versions, &served->shadows})
      for (const auto& one : *all) keep(one.host->version());
    for (const LoraAdapter& adapter : done.deployment.engine.adapters)
      keep(Registry(blobs).read(adapter.record));
    char number[24];
    std::snprintf(number, sizeof number, "%020llu", static_cast<unsigned long long>(done.generation));
    blobs.bind(directory + "/" + number, served->versions.front().host->version().record, std::nullopt,
               needed);
  }
  auto all = blobs.list(directory);
  std::size_t surplus = served == nullptr ? all.size() : all.size() - std::min(all.size(), kMaxKept);
  for (std::size_t i = 0; i < surplus; ++i) blobs.unbind(all[i].first);
  if (surplus > 0) blobs.collect();
} catch (const Failure& failure) {
  // The disk may be full. The gateway can still serve clients.
  std::printf("%s: cannot cache the model's files on this node: %s\n", done.deployment.name.c_str(),
              failure.what());
}

// Requires the lock.
void Gateway::show(const std::string& name, const Served* served) {
  auto next = std::make_shared<Table>(*table_);
  if (served != nullptr)
    next->served[name] = *served;
  else
    next->served.erase(name);
  next->pending.erase(name);
  next->failed.erase(name);
  publish(std::move(next));
}

// Requires the lock. Requests keep their host alive. It drains its queue and is destroyed on a loader, never
// on one of its own threads.
std::vector<std::shared_ptr<Host>> Gateway::take_unused_hosts() {
  std::vector<std::shared_ptr<Host>> unused;
  for (const auto& table : std::exchange(old_, {})) retired_.merge(table->hosts());
  for (const auto& host : table_->hosts()) retired_.erase(host);
  std::erase_if(retired_, [&](const auto& host) {
    bool is_unused = host.use_count() == 1;
    if (is_unused) unused.push_back(host);
    return is_unused;
  });
  return unused;
}

std::set<std::string> Gateway::files_left_by(const Deployment& update) const {
  std::set<std::string> files;
  const std::shared_ptr<const Table> current = table();
  const Served* served = current->find(update.name);
  if (served == nullptr) return files;
  for (const Served::Version& version : served->versions) {
    auto stays_as = [&](const VersionShare& share) { return version.host->can_serve(share, update); };
    if (!version.host->is_application() || std::ranges::any_of(update.versions, stays_as)) continue;
    for (const ModelGroup::Member& member : version.host->group().members()) {
      if (const WorkerPool* pool = member.host->pool()) files.insert_range(pool->written_files());
    }
  }
  return files;
}

GatewayView Gateway::view() const {
  GatewayView out;
  listeners_.describe(out);
  std::lock_guard lock(mutex_);
  out.generation = generation_;
  for (const auto& [name, known] : states_) {
    DeploymentState& state = out.deployments.emplace_back(known);
    const Served* served = table_->find(name);
    if (!state.is_live || served == nullptr) continue;
    describe_replicas(*served, state);
    state.regression = find_regression(name);
  }
  for (const auto& [name, served] : table_->served) {
    for (const auto* all : {&served.versions, &served.shadows, &served.leaving}) {
      for (const auto& version : *all)
        count_members(version.host->group(), {name, version.number, all == &served.shadows}, out.counts);
    }
  }
  return out;
}

}  // namespace troupe::serve
