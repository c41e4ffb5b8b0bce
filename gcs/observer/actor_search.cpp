#include "gcs/observer/actor_search.h"

#include <algorithm>
#include <functional>
#include <tuple>

#include "core/telemetry/text.h"

namespace troupe::gcs {
namespace {

using Rank = std::pair<std::string_view, double>;

std::string_view node_name(const ControlStore& core, const ActorRecord& actor) {
  const NodeRecord* node = core.node(actor.phase == ActorPhase::dead ? actor.history.suspect : actor.node);
  return node != nullptr ? std::string_view(node->info.name) : "";
}

std::function<Rank(const ActorRecord&)> ranking(const ControlStore& core, const Observer& observer,
                                                std::string_view key) {
  if (key == "actor") return [](auto&) { return Rank(); };
  if (key == "name") return [](auto& one) { return Rank(one.spec->name, 0); };
  if (key == "class") return [](auto& one) { return Rank(one.spec->class_name, 0); };
  if (key == "phase") return [](auto& one) { return Rank(to_string(one.phase), 0); };
  if (key == "node") return [&](auto& one) { return Rank(node_name(core, one), 0); };
  if (key == "job") return [](auto& one) { return Rank("", one.job.value); };
  if (key == "pid") return [](auto& one) { return Rank("", one.endpoint ? one.endpoint->pid : 0); };
  if (key == "restarts") return [](auto& one) { return Rank("", one.restarts); };
  if (key == "cpu") return [&](auto& one) { return Rank("", observer.use_of(one).cpu); };
  if (key == "memory") return [&](auto& one) { return Rank("", observer.use_of(one).memory); };
  return [](auto& one) {
    return Rank("", one.phase == ActorPhase::dead ? 2 : one.phase == ActorPhase::alive ? 1 : 0);
  };
}

bool is_wanted(const ControlStore& core, const ActorRecord& actor, const Query& wanted) {
  auto in = [&](std::string_view text) { return telemetry::mentions(text, wanted.words); };
  return (wanted.job == 0 || actor.job.value == wanted.job) &&
         (wanted.state.empty() || wanted.state == to_string(actor.phase)) &&
         (wanted.node.empty() || wanted.node == node_name(core, actor)) &&
         (wanted.words.empty() || in(actor.spec->name) || in(actor.spec->class_name) ||
          in(node_name(core, actor)) || in(to_string(actor.spec->actor)) ||
          (actor.failure && in(actor.failure->message)));
}

}  // namespace

FoundActors find_actors(const ControlStore& core, const Observer& observer, const Query& wanted,
                        const Visibility& visibility) {
  bool falls = wanted.sort.starts_with('-');
  auto rank = ranking(core, observer, std::string_view(wanted.sort).substr(falls ? 1 : 0));
  std::vector<std::tuple<Rank, std::uint64_t, const ActorRecord*>> all;
  for (const auto& [id, actor] : core.actors())
    if (is_wanted(core, actor, wanted) && visibility.shows({actor.spec->user, actor.job.value}))
      all.emplace_back(rank(actor), id.value, &actor);
  std::size_t end = wanted.limit == 0 ? all.size() : std::min(all.size(), wanted.skip + wanted.limit);
  auto before = [falls](const auto& a, const auto& b) { return falls ? b < a : a < b; };
  auto last = all.begin() + static_cast<std::ptrdiff_t>(end);
  std::nth_element(all.begin(), last, all.end(), before);
  std::sort(all.begin(), last, before);
  FoundActors out{{}, all.size()};
  for (std::size_t i = wanted.skip; i < end; ++i) out.page.push_back(std::get<2>(all[i]));
  return out;
}

}  // namespace troupe::gcs
