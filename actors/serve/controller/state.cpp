#include "actors/serve/controller/state.h"

#include <fmt/core.h>

#include <utility>

namespace troupe::serve {
namespace {

constexpr std::size_t kMaxHistory = 10;
constexpr std::size_t kMaxFailures = 100;

bool is_same_but_for_scale(Deployment one, const Deployment& other) {
  one.replicas = other.replicas;
  return one == other;
}

}  // namespace

std::uint64_t ServeState::deploy(const Deployment& what) {
  failures_.erase(what.name);
  Entry& entry = entries_[what.name];
  // A pending change is undone first, so that the history has only deployments that were live.
  if (rolling_back_.erase(what.name) > 0) {
    entry.before.push_back(std::exchange(entry.now, proven_.at(what.name)));
  } else if (is_updated(what.name)) {
    entry.now = entry.before.back();
    entry.before.pop_back();
  }
  if (entry.generation != 0 && !(entry.now == what)) {
    updated_.insert(what.name);
    entry.before.push_back(entry.now);
    if (entry.before.size() > kMaxHistory) entry.before.erase(entry.before.begin());
  }
  entry.now = what;
  entry.note.clear();
  return entry.generation = ++generation_;
}

bool ServeState::remove(const std::string& name) {
  if (entries_.erase(name) == 0) return failures_.erase(name) > 0;
  proven_.erase(name);
  updated_.erase(name);
  rolling_back_.erase(name);
  ++generation_;
  return true;
}

bool ServeState::scale(const std::string& name, std::uint32_t replicas) {
  auto found = entries_.find(name);
  if (found == entries_.end()) return false;
  found->second.now.replicas = replicas;
  found->second.note.clear();
  found->second.generation = ++generation_;
  if (is_updated(name)) found->second.before.back().replicas = replicas;
  if (proven_.count(name) > 0) proven_[name].replicas = replicas;
  return true;
}

std::optional<Deployment> ServeState::previous(const std::string& name) const {
  auto found = entries_.find(name);
  if (found == entries_.end() || found->second.before.empty()) return std::nullopt;
  return found->second.before.back();
}

bool ServeState::roll_back(const std::string& name) {
  auto found = entries_.find(name);
  if (found == entries_.end() || found->second.before.empty()) return false;
  Entry& entry = found->second;
  if (is_proven(name)) rolling_back_.insert(name);
  updated_.erase(name);
  entry.now = entry.before.back();
  entry.before.pop_back();
  entry.note.clear();
  entry.generation = ++generation_;
  return true;
}

void ServeState::confirm(const std::string& name, std::uint64_t generation) {
  auto found = entries_.find(name);
  if (found == entries_.end() || found->second.generation != generation) return;
  proven_[name] = found->second.now;
  rolling_back_.erase(name);
}

bool ServeState::is_proven(const std::string& name) const {
  auto proven = proven_.find(name);
  return proven != proven_.end() && is_same_but_for_scale(entries_.at(name).now, proven->second);
}

bool ServeState::is_updated(const std::string& name) const {
  return proven_.count(name) > 0 && !is_proven(name) && rolling_back_.count(name) == 0 &&
         !entries_.at(name).before.empty();
}

void ServeState::give_up(const std::string& name, std::uint64_t generation, const std::string& why) {
  auto found = entries_.find(name);
  if (found == entries_.end() || found->second.generation != generation || is_proven(name)) return;
  if (rolling_back_.erase(name) > 0) {  // Restores the state before that rollback.
    found->second.before.push_back(found->second.now);
    found->second.before.push_back(proven_.at(name));
  }
  if (roll_back(name)) {
    found->second.note = fmt::format("rolled back to the previous deployment: {}", why);
    return;
  }
  remove(name);
  if (failures_.size() == kMaxFailures) failures_.erase(failures_.begin());
  failures_[name] = why;
}

void ServeState::revert(const std::string& name, std::uint64_t generation, const std::string& why) {
  auto found = entries_.find(name);
  if (found == entries_.end() || found->second.generation != generation || !can_revert(name)) return;
  if (roll_back(name)) found->second.note = fmt::format("rolled back to the previous deployment: {}", why);
}

Wanted ServeState::wanted() const {
  Wanted out{generation_, {}};
  for (const auto& [name, entry] : entries_) {
    Deployment& deployment = out.deployments.emplace_back(entry.now);
    // A rollback must not fail on requests that only the newer version could answer.
    if (!updated_.contains(name)) deployment.replay = "none";
  }
  return out;
}

}  // namespace troupe::serve
