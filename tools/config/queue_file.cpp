#include "tools/config/queue_file.h"

#include <fmt/core.h>

#include "actors/jobs/request.h"
#include "core/auth/claim.h"
#include "core/base/labels.h"
#include "runtime/slurm/hostlist.h"

namespace troupe::tools {
namespace {

using settings::Section;

constexpr std::int64_t kMaxSimulatedNodes = 1'000'000;

void set(Resources& all, const Section& section, const char* key, const std::string& name, double amount) {
  if (!section.has(key)) return;
  if (auto done = all.set(name, amount); !done) section.fail(done.error().message, section.node(key));
}

}  // namespace

Resources read_amounts(const Section& section) {
  Resources all;
  if (section.has("cpus")) set(all, section, "cpus", "cpu", section.number("cpus", 0));
  if (section.has("gpus")) set(all, section, "gpus", "gpu", section.number("gpus", 0));
  set(all, section, "memory", "memory", section.bytes("memory"));
  if (section.has("resources")) {
    Section others = section.section("resources", "resources");
    for (const auto& [name, value] : others.all().pairs)
      set(all, others, name.text.c_str(), name.text, others.number(name.text.c_str(), 0));
  }
  return all;
}

namespace {

Resources read_bounds(const Section& queue, const char* key) {
  if (!queue.has(key)) return {};
  Section amounts = queue.section(key, std::string("the ") + key);
  amounts.expect({"cpus", "gpus", "memory", "resources"});
  for (const char* name : {"cpus", "gpus", "memory"}) {
    if (std::string_view(key) == "quota" && amounts.has(name) && amounts.node(name).text == "0")
      amounts.fail(fmt::format("{} in a {} must be > 0, got 0; omit the key to set no {}", name, key, key),
                   amounts.node(name));
  }
  return read_amounts(amounts);
}

// Returns the resources that the queue's limit names with an amount of 0.
std::vector<std::string> read_forbidden(const Section& queue, const char* key, const Resources& limit) {
  if (!queue.has(key)) return {};
  Section amounts = queue.section(key, std::string("the ") + key);
  std::vector<std::string> names;
  if (amounts.has("cpus")) names.emplace_back("cpu");
  if (amounts.has("gpus")) names.emplace_back("gpu");
  if (!amounts.text("memory").empty()) names.emplace_back("memory");
  for (const auto& [name, value] : amounts.node("resources").pairs)
    if (value.kind != settings::YamlNode::Kind::null) names.push_back(name.text);
  std::erase_if(names, [&](const std::string& name) { return limit.units(name) > 0; });
  return names;
}

void read_time_limits(const Section& section, gcs::Queue& queue) {
  queue.default_time_limit = section.time_limit_ms("default_time_limit");
  queue.max_time_limit = section.time_limit_ms("max_time_limit");
  queue.max_grace_period = section.time_limit_ms("max_grace_period");
  if (section.has("max_grace_period") && queue.max_grace_period == 0)
    section.fail("max_grace_period must be > 0, got " + section.text("max_grace_period"),
                 section.node("max_grace_period"));
  if (queue.max_time_limit > 0 && queue.default_time_limit > queue.max_time_limit)
    section.fail(fmt::format("default_time_limit must not exceed max_time_limit ({}), got {}",
                             section.text("max_time_limit"), section.text("default_time_limit")),
                 section.node("default_time_limit"));
}

const gcs::Queue* parent_of(const gcs::Queue& queue, const gcs::QueueTree& tree) {
  // Only earlier queues are searched, because duplicate names have not been refused yet.
  const gcs::Queue* parent = std::ranges::find(tree.queues.data(), &queue, queue.parent, &gcs::Queue::name);
  return parent == &queue ? nullptr : parent;
}

void read_access(const Section& section, gcs::Queue& queue, const gcs::QueueTree& tree) {
  queue.max_priority =
      static_cast<std::int32_t>(section.integer("max_priority", queue.max_priority, INT32_MIN, INT32_MAX));
  auto is_members = [](const auto& pair) { return pair.first.text == "members"; };
  if (std::ranges::none_of(section.all().pairs, is_members)) return;
  const settings::YamlNode& members = section.node("members");
  if (members.kind != settings::YamlNode::Kind::list)
    section.fail("members must be a list of user names, such as [alice, bob]",
                 section.has("members") ? members : section.all());
  std::vector<std::string>& names = queue.members.emplace();
  for (const settings::YamlNode& member : members.items) {
    if (auto valid = check_user_name(member.text); !valid)
      section.fail("members: " + valid.error().message, member);
    if (member.text == "everyone") section.fail("members: to admit everyone, leave out this key", member);
    for (const auto* above = parent_of(queue, tree); above != nullptr; above = parent_of(*above, tree)) {
      if (above->members && std::ranges::count(*above->members, member.text) == 0)
        section.fail(
            fmt::format("members must also be members of queue {}, got {}", above->name, member.text),
            member);
    }
    names.push_back(member.text);
  }
}

// An empty value is refused, because it could mean no nodes as well as all of them.
std::shared_ptr<const gcs::NodeSet> read_node_set(const Section& section) {
  auto nodes = std::make_shared<gcs::NodeSet>(gcs::NodeSet{{}, section.labels()});
  for (const std::string& list : section.texts("nodes")) {
    auto names = slurm::expand_hostlist(list);
    if (!names) section.fail("nodes: " + names.error().message, section.node("nodes"));
    nodes->names.insert(nodes->names.end(), names->begin(), names->end());
  }
  std::ranges::sort(nodes->names);
  for (const auto& [key, value] : section.all().pairs) {
    if ((key.text == "nodes" && nodes->names.empty()) || (key.text == "labels" && nodes->labels.empty()))
      section.fail(fmt::format("{} must not be empty; omit the key to allow all nodes", key.text), key);
  }
  return nodes->names.empty() && nodes->labels.empty() ? nullptr : nodes;
}

void read_user_limit(const Section& section, gcs::Queue& queue) {
  if (!section.has("user_limit")) return;
  Section amounts = section.section("user_limit", "the user_limit");
  amounts.expect({"cpus", "gpus", "memory", "resources", "jobs"});
  queue.user_limit = read_amounts(amounts);
  queue.user_jobs = static_cast<std::uint32_t>(amounts.integer("jobs", 0, 1, INT32_MAX));
  if (auto zeros = read_forbidden(section, "user_limit", queue.user_limit); !zeros.empty())
    amounts.fail(fmt::format(
        "the user_limit of {} must be > 0, got 0; to forbid a resource, set its limit to 0", zeros.front()));
}

void add_queues(const Section& above, const std::string& parent, gcs::QueueTree& tree) {
  if (!above.has("queues")) return;
  Section queues = above.section("queues", "queues");
  for (const auto& [name, settings] : queues.all().pairs) {
    gcs::Queue& queue = tree.queues.emplace_back(gcs::Queue{.name = name.text, .parent = parent});
    if (const gcs::Queue* inherited = parent_of(queue, tree)) {
      queue.max_priority = inherited->max_priority;
      queue.reclaims_all = inherited->reclaims_all;
    }
    if (settings.kind == settings::YamlNode::Kind::null) continue;
    Section section(settings, above.file(), "queue " + name.text);
    section.expect({"weight", "quota", "limit", "borrows", "default_time_limit", "max_time_limit", "members",
                    "max_priority", "max_grace_period", "default_memory_per_cpu", "nodes", "labels",
                    "user_limit", "reclaim", "queues"});
    queue.weight = section.number("weight", 1);
    queue.quota = read_bounds(section, "quota");
    queue.limit = read_bounds(section, "limit");
    queue.forbidden = read_forbidden(section, "limit", queue.limit);
    read_time_limits(section, queue);
    queue.default_memory_per_cpu = section.bytes("default_memory_per_cpu");
    if (jobs::memory_lacks_unit(queue.default_memory_per_cpu))
      section.fail(jobs::describe_missing_unit("default_memory_per_cpu", queue.default_memory_per_cpu),
                   section.node("default_memory_per_cpu"));
    read_access(section, queue, tree);
    queue.borrows = section.boolean("borrows", true);
    queue.nodes = read_node_set(section);
    read_user_limit(section, queue);
    if (section.has("reclaim"))
      queue.reclaims_all = section.choice("reclaim", {"preemptible", "all"}) == "all";
    add_queues(section, name.text, tree);
  }
}

gcs::QueueTree read_tree(const Section& all) {
  gcs::QueueTree tree;
  if (all.has("half_life")) tree.half_life = static_cast<gcs::Time>(all.seconds("half_life") * 1000);
  add_queues(all, "", tree);
  if (auto checked = gcs::check_queues(tree); !checked)
    all.fail(checked.error().message, all.has("queues") ? all.node("queues") : all.all());
  return tree;
}

std::vector<Resources> read_nodes(const Section& all) {
  if (all.node("nodes").items.empty())
    all.fail("nodes must list at least one node, such as \"nodes: [{count: 4, gpus: 8}]\"");
  std::vector<Resources> nodes;
  int racks = 0;
  for (const auto& item : all.node("nodes").items) {
    Section node(item, all.file(), "a node");
    node.expect({"count", "cpus", "gpus", "memory", "resources", "rack_size"});
    std::int64_t count = node.integer("count", 1, 1, kMaxSimulatedNodes);
    std::int64_t rack_size = node.integer("rack_size", 0, 1, kMaxSimulatedNodes);
    Resources resources = read_amounts(node);
    for (std::int64_t i = 0; i < count; ++i) {
      if (rack_size > 0 && i % rack_size == 0) ++racks;
      nodes.push_back(rack_size > 0 ? with_label(resources, "rack=" + std::to_string(racks)) : resources);
    }
  }
  return nodes;
}

template <class Read>
auto read_keys(const std::string& path, std::initializer_list<const char*> keys, Read read) {
  settings::YamlNode tree = settings::read_yaml_file(path);
  Section all(tree, path, "the file");
  all.expect(keys);
  return read(all);
}

}  // namespace

gcs::QueueTree read_queues(const std::string& path) {
  return read_keys(path, {"half_life", "queues"}, read_tree);
}

ClusterPlan read_cluster(const std::string& path) {
  return read_keys(path, {"half_life", "queues", "nodes"}, [](const Section& all) {
    ClusterPlan plan{read_nodes(all), read_tree(all)};
    for (const gcs::Queue& queue : plan.queues.queues) {
      if (queue.nodes || queue.limits_users())
        all.fail(
            fmt::format("queue {}: nodes, labels and user_limit cannot be simulated; omit them", queue.name),
            all.node("queues"));
    }
    return plan;
  });
}

}  // namespace troupe::tools
