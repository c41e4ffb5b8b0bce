// sinfo
#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "core/os/process.h"
#include "core/text/strings.h"
#include "tools/troupe/slurm/columns.h"
#include "tools/troupe/slurm/command_line.h"
#include "tools/troupe/slurm/commands.h"
#include "tools/troupe/slurm/node_listing.h"

namespace troupe::tools::slurm_commands {
namespace {

constexpr SlurmOption kSinfoOptions[] = {
    {"--all", 'a', none},                           // No queue is hidden.
    {"--clusters", 'M'},   {"--exact", 'e', none},  // Nodes that differ in a listed field never share a line.
    {"--format", 'o'},     {"--Format", 'O'},          {"--list-reasons", 'R', none}, {"--long", 'l', none},
    {"--Node", 'N', none}, {"--nodes", 'n'},           {"--noheader", 'h', none},     {"--partition", 'p'},
    {"--states", 't'},     {"--summarize", 's', none},
};

// The nodes agree in all listed fields that do not summarize them.
struct NodeGroup {
  const Partition* partition = nullptr;
  std::vector<SlurmNode> nodes = {};

  const SlurmNode& node() const {
    static const SlurmNode kNoNode;
    return nodes.empty() ? kNoNode : nodes.front();
  }
};

// Returns ALLOCATED/IDLE/OTHER/TOTAL, of the CPUs or of the nodes.
std::string count_by_use(const NodeGroup& row, bool counts_cpus) {
  std::int64_t used = 0;
  std::int64_t idle = 0;
  std::int64_t total = 0;
  for (const SlurmNode& node : row.nodes) {
    std::int64_t all = counts_cpus ? node.cpus : 1;
    std::int64_t busy =
        counts_cpus ? node.used_cpus : static_cast<std::int64_t>(node.used_cpus + node.used_gpus > 0);
    used += busy;
    idle += node.state >= NodeState::mixed ? all - busy : 0;
    total += all;
  }
  return fmt::format("{}/{}/{}/{}", used, idle, total - used - idle, total);
}

constexpr Field<NodeGroup> kSinfoFields[] = {
    {{'P', "Partition", "PARTITION"},
     [](const NodeGroup& row) -> std::string {
       return row.partition->name + (row.partition->is_default ? "*" : "");
     }},
    {{'R', "PartitionName", "PARTITION"},
     [](const NodeGroup& row) -> std::string { return row.partition->name; }},
    {{'a', "Available", "AVAIL"}, [](const NodeGroup&) -> std::string { return "up"; }},
    {{'l', "Time", "TIMELIMIT"},
     [](const NodeGroup& row) -> std::string {
       return row.partition->max_time == 0 ? "infinite" : short_duration(row.partition->max_time);
     }},
    {{'L', "DefaultTime", "DEFAULTTIME"},
     [](const NodeGroup& row) -> std::string {
       return row.partition->default_time == 0 ? "n/a" : short_duration(row.partition->default_time);
     }},
    {{'D', "Nodes", "NODES"},
     [](const NodeGroup& row) -> std::string { return std::to_string(row.nodes.size()); }},
    {{'N', "NodeList", "NODELIST"},
     [](const NodeGroup& row) -> std::string { return hostlist_of(row.nodes); }},
    {{'F', "NodeAIOT", "NODES(A/I/O/T)"},
     [](const NodeGroup& row) -> std::string { return count_by_use(row, false); }},
    {{'C', "CPUsState", "CPUS(A/I/O/T)"},
     [](const NodeGroup& row) -> std::string { return count_by_use(row, true); }},
    {{'n', "NodeHost", "HOSTNAMES"}, [](const NodeGroup& row) -> std::string { return row.node().name; }},
    {{'o', "NodeAddr", "NODE_ADDR"}, [](const NodeGroup& row) -> std::string { return row.node().address; }},
    {{'t', "StateCompact", "STATE"},
     [](const NodeGroup& row) -> std::string {
       return row.nodes.empty() ? "n/a" : short_name(row.node().state);
     }},
    {{'T', "StateLong", "STATE"},
     [](const NodeGroup& row) -> std::string {
       return row.nodes.empty() ? "n/a" : long_name(row.node().state);
     }},
    {{'E', "Reason", "REASON"},
     [](const NodeGroup& row) -> std::string {
       return row.node().reason.empty() ? "none" : row.node().reason;
     }},
    {{'c', "CPUs", "CPUS"},
     [](const NodeGroup& row) -> std::string { return std::to_string(row.node().cpus); }},
    {{'m', "Memory", "MEMORY"},
     [](const NodeGroup& row) -> std::string { return std::to_string(row.node().memory); }},
    {{0, "AllocMem", "ALLOCMEM"},
     [](const NodeGroup& row) -> std::string { return std::to_string(row.node().used_memory); }},
    {{'G', "Gres", "GRES"},
     [](const NodeGroup& row) -> std::string {
       return row.node().gpus == 0 ? "(null)" : fmt::format("gpu:{}", row.node().gpus);
     }},
    {{0, "GresUsed", "GRES_USED"},
     [](const NodeGroup& row) -> std::string { return fmt::format("gpu:{}", row.node().used_gpus); }},
    {{'f', "Features", "AVAIL_FEATURES"},
     [](const NodeGroup& row) -> std::string { return or_null(row.node().features); }},
};

Layout sinfo_layout(const CommandLine& line) {
  if (line.has("--Format")) return {Layout::Syntax::names, line.value("--Format"), kSinfoFields};
  std::string format = environment_value("SINFO_FORMAT", "%#P %.5a %.10l %.6D %.6t %N");
  if (line.has("--long")) format = "%#P %.5a %.10l %.6D %.11T %N";
  if (line.has("--Node"))
    format = line.has("--long") ? "%#N  %.6D %.#P %.11T %4c %.6m %.8f %20E" : "%#N  %.6D %.#P %6t";
  if (line.has("--summarize")) format = "%#P %.5a %.10l %.16F %N";
  if (line.has("--list-reasons")) format = "%#E %N";
  return {Layout::Syntax::letters, line.value("--format", format), kSinfoFields};
}

std::vector<NodeState> wanted_node_states(const CommandLine& line) {
  std::vector<NodeState> states;
  if (line.has("--list-reasons") && !line.has("--states"))
    return {NodeState::down, NodeState::draining, NodeState::drained};
  for (const std::string& word : line.list("--states")) {
    const std::string name = text::lowercase(word);
    const std::size_t before = states.size();
    for (std::size_t index = 0; index <= static_cast<std::size_t>(NodeState::idle); ++index) {
      auto state = static_cast<NodeState>(index);
      bool is_part = (name == "drain" && state == NodeState::draining) ||
                     (name.starts_with("alloc") && state == NodeState::mixed);
      if (name == "all" || name == long_name(state) || name == short_name(state) || is_part)
        states.push_back(state);
    }
    if (states.size() == before)
      GivenOption{"--states", word}.refuse("idle, mixed, allocated, draining, drained or down");
  }
  return states;
}

// Returns a group for each node of each selected partition, and one for a partition that has no nodes.
std::vector<NodeGroup> select_nodes(const SlurmCluster& cluster, const CommandLine& line) {
  const std::vector<std::string> partitions = line.list("--partition");
  const std::vector<std::string> names = line.hosts("--nodes");
  const std::vector<NodeState> states = wanted_node_states(line);
  auto allows = [](const auto& wanted, const auto& value) {
    return wanted.empty() || std::ranges::count(wanted, value) > 0;
  };
  std::vector<NodeGroup> rows;
  for (const Partition& partition : cluster.partitions) {
    if (!allows(partitions, partition.name)) continue;
    std::vector<SlurmNode> nodes = partition.nodes;
    std::erase_if(nodes, [&](const SlurmNode& node) {
      return !allows(names, node.name) || !allows(states, node.state);
    });
    std::ranges::stable_sort(nodes, {}, &SlurmNode::state);
    for (SlurmNode& node : nodes) rows.push_back({&partition, {std::move(node)}});
    if (nodes.empty() && !line.has("--Node") && !line.has("--list-reasons")) rows.push_back({&partition});
  }
  return rows;
}

// Merges the rows that differ only in the fields that summarize their nodes.
std::vector<NodeGroup> merge_rows(const std::vector<NodeGroup>& rows, const Layout& layout) {
  std::vector<NodeGroup> merged;
  std::map<Layout::Cells, std::size_t> positions;
  for (const NodeGroup& row : rows) {
    Layout::Cells key;
    for (const Field<NodeGroup>& field : kSinfoFields) {
      bool summarizes = text::is_one_of(field.name, {"Nodes", "NodeList", "NodeAIOT", "CPUsState"});
      if (!summarizes && layout.has_field(field.name)) key.push_back(field.value(row));
    }
    auto [position, is_new] = positions.try_emplace(key, merged.size());
    if (is_new) merged.push_back({row.partition});
    std::vector<SlurmNode>& nodes = merged[position->second].nodes;
    auto place = std::ranges::lower_bound(nodes, row.node().name, {}, &SlurmNode::name);
    if (!row.nodes.empty() && (place == nodes.end() || place->name != row.node().name))
      nodes.insert(place, row.node());
  }
  return merged;
}

}  // namespace

int run_sinfo(const Words& words) {
  CommandLine line(words, kSinfoOptions);
  line.refuse_operands();
  Layout layout = sinfo_layout(line);
  jobs::JobSession session = open_session();
  const SlurmCluster cluster = describe_cluster(session);
  std::vector<NodeGroup> rows = select_nodes(cluster, line);
  if (line.has("--Node"))
    std::ranges::stable_sort(rows, {}, [](const NodeGroup& row) { return row.node().name; });
  else
    rows = merge_rows(rows, layout);
  std::vector<Layout::Cells> cells;
  cells.reserve(rows.size());
  for (const NodeGroup& row : rows) cells.push_back(layout.cells(row, kSinfoFields));
  bool has_header = !line.has("--noheader");
  fmt::print("{}{}", has_header && line.has("--long") ? long_listing_title() : "",
             layout.text(cells, has_header));
  return kOk;
}

}  // namespace troupe::tools::slurm_commands
