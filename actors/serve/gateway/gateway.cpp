#include "actors/serve/gateway/gateway.h"

#include <algorithm>
#include <cstdio>
#include <set>

#include "actors/serve/gateway/listening.h"
#include "actors/serve/gateway/routes.h"
#include "actors/serve/registry/registry.h"
#include "troupe/errors.h"
#include "troupe/runtime.h"

namespace troupe::serve {
namespace {

const LibraryClasses<Gateway> known;

constexpr int kLoaders = 4;  // a model that takes minutes holds up no other
constexpr auto kListening = std::chrono::milliseconds(200);
constexpr auto kBurials = std::chrono::milliseconds(100);
constexpr std::size_t kMostKept = 10;  // changes whose files stay, for a way back
constexpr auto kLongestPause = std::chrono::seconds(30);
constexpr auto kLastWords = std::chrono::seconds(5);

}  // namespace

Gateway::Gateway(const GatewayOptions& options) : options_(options) {
  for (int i = 0; i < kLoaders; ++i) loaders_.emplace_back([this] { load_all(); });
  loaders_.emplace_back([this] { listen(); });
}

// A port that is taken may be free in a moment: its last owner ends, perhaps.
void Gateway::listen() {
  HttpOptions http;
  http.host = options_.host;
  http.port = options_.port;
  http.key = options_.key;
  http.certificate = options_.certificate;
  http.certificate_key = options_.certificate_key;
  http.access_log = options_.access_log;
  http.threads = http_threads(options_.host, std::thread::hardware_concurrency());
  std::unique_lock lock(mutex_);
  while (!ends_) {
    lock.unlock();
    auto server = HttpServer::start(http, [this](const HttpRequest& request, HttpReply reply) {
      // Where there is a key, it has been shown in the token's place.
      if (request.path() == "/metrics")
        return telemetry::answer_scrape(request, reply, !options_.key.empty());
      answer(table(), request, std::move(reply));
    });
    lock.lock();
    failure_ = server ? "" : server.error().message;
    if (server) {
      server_ = std::move(*server);
      return;
    }
    has_news_.wait_for(lock, kListening);
  }
}

Gateway::~Gateway() {
  {
    std::lock_guard lock(mutex_);
    ends_ = true;
    for (auto& [name, latest] : latest_) latest.request_stop();
  }
  has_news_.notify_all();
  for (std::thread& loader : loaders_) loader.join();
  if (server_) server_->drain(kLastWords);
}

std::shared_ptr<const Table> Gateway::table() const {
  std::lock_guard lock(mutex_);
  return table_;
}

GatewayView Gateway::apply(const Wanted& wanted) {
  {
    std::lock_guard lock(mutex_);
    if (wanted.generation > generation_) {
      generation_ = wanted.generation;
      auto next = std::make_shared<Table>(*table_);
      next->is_told = true;
      next->coming.clear();
      std::set<std::string> names;
      for (const Deployment& deployment : wanted.deployments) {
        names.insert(deployment.name);
        auto& now = wanted_[deployment.name];
        if (now == deployment && states_[deployment.name].failure.empty()) continue;
        now = deployment;
        states_[deployment.name] = {deployment.name, generation_, false, ""};
        wish(deployment);
      }
      for (const Deployment& deployment : wanted.deployments)
        if (next->find(deployment.name) == nullptr) next->coming.insert(deployment.name);
      std::erase_if(next->failed, [&](const std::string& name) { return next->coming.count(name) == 0; });
      old_.push_back(std::exchange(table_, std::move(next)));
      for (auto& [name, deployment] : wanted_)
        if (names.count(name) == 0) {
          Deployment none;
          none.name = name;
          wish(none);
        }
      std::erase_if(wanted_, [&](const auto& one) { return names.count(one.first) == 0; });
      has_news_.notify_all();
    }
  }
  GatewayView out = view();
  if (!out.address.empty()) board_.show(*table(), out.address);
  return out;
}

// Under the lock. Whoever loads something else for this name may stop.
void Gateway::wish(const Deployment& deployment) {
  std::stop_source unwanted;
  std::exchange(latest_[deployment.name], unwanted).request_stop();
  std::erase_if(loading_, [&](const Loading& one) { return one.deployment.name == deployment.name; });
  loading_.push_back({deployment, generation_, unwanted});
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
      change(one, lock);
      busy_.erase(one.deployment.name);
      has_news_.notify_all();
      continue;
    }
    if (old_.empty() && retired_.empty() && loading_.empty())
      has_news_.wait(lock);
    else
      has_news_.wait_for(lock, kBurials);
    lock.unlock();
    bury();
    lock.lock();
  }
}

void Gateway::change(const Loading& next, std::unique_lock<std::mutex>& lock) {
  const std::string& name = next.deployment.name;
  if (next.deployment.versions.empty()) {
    if (wanted_.count(name) > 0) return;  // it is back
    states_.erase(name);
    latest_.erase(name);
    show(name, nullptr);
    lock.unlock();
    keep_files(next, nullptr);
    lock.lock();
    return;
  }
  auto is_latest = [&] {
    auto found = states_.find(name);
    return found != states_.end() && found->second.generation == next.generation;
  };
  if (!is_latest()) return;  // it has been changed again since
  lock.unlock();
  std::unique_ptr<Served> served;
  std::string failure;
  try {
    served = std::make_unique<Served>(load(next.deployment, next.unwanted.get_token()));
    keep_files(next, served.get());
  } catch (const Failure& error) {
    failure = error.error().message;
  } catch (const std::exception& error) {
    failure = error.what();
  }
  lock.lock();
  if (!is_latest()) return;
  if (served) show(name, served.get());
  if (!failure.empty() && failure != states_[name].failure)
    telemetry::tell_end("deploying " + name, failure, true);
  states_[name].is_live = failure.empty();
  states_[name].failure = failure;
  if (failure.empty() || next.unwanted.stop_requested()) return;
  if (table_->coming.count(name) > 0) {
    auto table = std::make_shared<Table>(*table_);
    table->failed.insert(name);
    old_.push_back(std::exchange(table_, std::move(table)));
  }
  // Until the controller wants something else: what is missing here may come back.
  loading_.push_back({next.deployment, next.generation, next.unwanted,
                      std::min(2 * next.pause, kLongestPause),
                      std::chrono::steady_clock::now() + next.pause});
}

// Whoever tidies up this machine's folder of blobs must not take them.
void Gateway::keep_files(const Loading& done, const Served* served) try {
  Blobs blobs;
  std::string folder = "serving/" + std::to_string(options_.port) + "/" + done.deployment.name;
  if (served != nullptr) {
    std::vector<std::string> needed;
    for (const auto* all : {&served->versions, &served->shadows}) {
      for (const auto& one : *all) {
        const ModelVersion& version = one.host->version();
        needed.push_back(version.record);
        for (const ModelFile& file : version.files)
          if (blobs.has(file.blob)) needed.push_back(file.blob);  // else only the replicas' machines have it
      }
    }
    char number[24];
    std::snprintf(number, sizeof number, "%020llu", static_cast<unsigned long long>(done.generation));
    blobs.bind(folder + "/" + number, served->versions.front().host->version().record, std::nullopt, needed);
  }
  auto all = blobs.list(folder);
  std::size_t surplus = served == nullptr ? all.size() : all.size() - std::min(all.size(), kMostKept);
  for (std::size_t i = 0; i < surplus; ++i) blobs.unbind(all[i].first);
  if (surplus > 0) blobs.collect();
} catch (const Failure& failure) {
  // A full disk, perhaps: clients are served all the same.
  std::printf("%s: cannot cache the model's files on this node: %s\n", done.deployment.name.c_str(),
              failure.what());
}

Served Gateway::load(const Deployment& deployment, const std::stop_token& unwanted) {
  Served out, before;
  if (auto now = table(); const Served* found = now->find(deployment.name)) before = *found;
  for (const VersionShare& share : deployment.versions) {
    auto host = host_of(deployment, share, unwanted);
    if (!before.answers_with(*host)) host->try_with(before.samples());
    out.versions.push_back({std::move(host), share.number, share.percent});
  }
  for (const VersionShare& share : deployment.shadows)
    out.shadows.push_back({host_of(deployment, share, unwanted), share.number, share.percent});
  // Only now: until here those that stay had all the traffic, and would have kept it after a failure.
  for (const auto* all : {&out.versions, &out.shadows})
    for (const auto& one : *all) one.host->scale(deployment.replicas, deployment.scaling);
  return out;
}

// Versions that are served already, in the same way, stay as they are.
std::shared_ptr<Host> Gateway::host_of(const Deployment& deployment, const VersionShare& share,
                                       const std::stop_token& unwanted) {
  auto now = table();
  if (const Served* found = now->find(deployment.name); found != nullptr) {
    for (const auto* all : {&found->versions, &found->shadows}) {
      for (const auto& version : *all) {
        Host& host = *version.host;
        if (host.version().record != share.record || !host.deployment().is_served_like(deployment)) continue;
        return version.host;
      }
    }
  }
  Blobs blobs;
  return std::make_shared<Host>(Registry(blobs).read(share.record), deployment, blobs, unwanted);
}

// Under the lock.
void Gateway::show(const std::string& name, const Served* served) {
  auto next = std::make_shared<Table>(*table_);
  if (served != nullptr)
    next->served[name] = *served;
  else
    next->served.erase(name);
  next->coming.erase(name);
  next->failed.erase(name);
  old_.push_back(std::exchange(table_, std::move(next)));
}

// Requests hold their host. It works off its queue, and ends here, never on a thread of its own.
void Gateway::bury() {
  std::vector<std::shared_ptr<Host>> unused;  // they end after the lock
  std::lock_guard lock(mutex_);
  auto each_host = [](const Table& table, auto use) {
    for (const auto& [name, served] : table.served)
      for (const auto* all : {&served.versions, &served.shadows})
        for (const auto& version : *all) use(version.host);
  };
  for (const auto& table : std::exchange(old_, {}))
    each_host(*table, [&](const auto& host) { retired_.insert(host); });
  each_host(*table_, [&](const auto& host) { retired_.erase(host); });
  std::erase_if(retired_, [&](const auto& host) {
    bool is_unused = host.use_count() == 1;
    if (is_unused) unused.push_back(host);
    return is_unused;
  });
}

GatewayView Gateway::view() const {
  std::lock_guard lock(mutex_);
  GatewayView out;
  out.generation = generation_;
  if (server_)
    out.address = (options_.certificate.empty() ? "http://" : "https://") + options_.host + ":" +
                  std::to_string(server_->port());
  out.failure = failure_;
  for (const auto& [name, state] : states_) out.deployments.push_back(state);
  for (const auto& [name, served] : table_->served) {
    for (const auto* all : {&served.versions, &served.shadows}) {
      for (const auto& version : *all) {
        const Host::Counts& counts = version.host->counts();
        out.counts.push_back({name, version.number, all == &served.shadows, version.host->replicas(),
                              counts.answered, counts.failed});
      }
    }
  }
  return out;
}

}  // namespace troupe::serve
