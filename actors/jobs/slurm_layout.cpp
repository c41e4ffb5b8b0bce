#include "actors/jobs/slurm_layout.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <cmath>
#include <set>

#include "core/base/labels.h"
#include "core/text/strings.h"
#include "runtime/slurm/hostlist.h"

namespace troupe::jobs {
namespace {

constexpr double kMaxTasksAndCpus = 1e6;

double divide_up(double amount, double parts) { return std::ceil(amount / parts); }

// "a100" names the label gpu_model=NVIDIA-A100-80GB, but "a10" does not.
bool names_label(const std::string& feature, const std::string& label) {
  auto words = [](const std::string& text) {
    std::string out = "-" + text::lowercase(text) + "-";
    std::ranges::replace_if(
        out, [](unsigned char c) { return std::isalnum(c) == 0; }, '-');
    return out;
  };
  std::string value = label.substr(label.find('=') + 1);
  if (label.starts_with("gpu_model=")) return words(value).find(words(feature)) != std::string::npos;
  return value == feature || label == feature + "=true";
}

class TaskLayout {
 public:
  TaskLayout(SlurmResources wanted, const NodeLookup& lookup, JobRequest& request)
      : wanted_(std::move(wanted)), lookup_(lookup), request_(request) {}

  void apply() {
    for (const GivenOption& feature : wanted_.features) request_.labels.push_back(find_label(feature));
    if (!request_.node.empty()) wanted_.node_names = {request_.node};
    choose_node_count();
    if (wanted_.tasks_per_node > 0 && tasks_on(0) > wanted_.tasks_per_node)
      throw InvalidOption(
          fmt::format("--ntasks must be at most --nodes times --ntasks-per-node, which is {}, got {}",
                      std::uint64_t{request_.nodes} * wanted_.tasks_per_node, tasks()));
    if (wanted_.is_exclusive) take_whole_nodes();
    if (tasks() > kMaxTasksAndCpus || cpus_on(0) > kMaxTasksAndCpus)
      throw InvalidOption(fmt::format("expected at most {} tasks, and CPUs on a node, got {} and {}",
                                      kMaxTasksAndCpus, tasks(), cpus_on(0)));
    request_.memory = memory();
    request_.cpus = cpus_on(0);
    request_.gpus = gpus();
    if (gpus() == 0 && (wanted_.cpus_per_gpu > 0 || wanted_.memory_per_gpu > 0 || wanted_.tasks_per_gpu > 0))
      throw InvalidOption(
          "--cpus-per-gpu, --mem-per-gpu and --ntasks-per-gpu need GPUs, but the job requests none");
    restrict_to_named_nodes();
  }

  std::vector<std::string> variables() const {
    std::vector<std::string> out;
    auto add = [&out](const char* name, const auto& value) {
      out.push_back(fmt::format("SLURM_{}={}", name, value));
    };
    auto whole = [](double amount) { return static_cast<std::uint32_t>(std::max(amount, 1.0)); };
    std::vector<std::uint32_t> task_counts;
    std::vector<std::uint32_t> cpu_counts;
    for (std::uint32_t node = 0; node < request_.nodes; ++node) {
      task_counts.push_back(whole(tasks_on(node)));
      cpu_counts.push_back(whole(cpus_on(node)));
    }
    add("JOB_NUM_NODES", request_.nodes);
    add("NNODES", request_.nodes);
    add("TASKS_PER_NODE", slurm::compress_counts(task_counts));
    add("JOB_CPUS_PER_NODE", slurm::compress_counts(cpu_counts));
    add("CPUS_ON_NODE", cpu_counts.front());
    if (wanted_.tasks > 0 || wanted_.tasks_per_node > 0 || tasks() != request_.nodes) {
      add("NTASKS", whole(tasks()));
      add("NPROCS", whole(tasks()));
    }
    if (wanted_.tasks_per_node > 0) add("NTASKS_PER_NODE", wanted_.tasks_per_node);
    if (wanted_.cpus_per_task > 0)
      add("CPUS_PER_TASK", is_explicit("cpus") ? whole(cpus_on(0) / tasks_on(0)) : wanted_.cpus_per_task);
    if (gpus() > 0) add("GPUS_ON_NODE", whole(std::ceil(gpus())));
    auto megabytes = [](double bytes) { return std::llround(bytes / (1 << 20)); };
    if (is_explicit("memory") ? memory() > 0 : wanted_.memory > 0)
      add("MEM_PER_NODE", megabytes(memory()));
    else if (memory() > 0)
      add(wanted_.memory_per_cpu > 0 ? "MEM_PER_CPU" : "MEM_PER_GPU",
          megabytes(wanted_.memory_per_cpu + wanted_.memory_per_gpu));
    return out;
  }

 private:
  bool is_explicit(const char* key) const { return std::ranges::count(request_.explicit_numbers, key) > 0; }

  const std::vector<ClusterNode>& cluster() {
    if (!cluster_) cluster_ = lookup_();
    return *cluster_;
  }

  double tasks() const {
    double nodes = request_.nodes;
    if (wanted_.tasks > 0) return wanted_.tasks;
    if (wanted_.tasks_per_node > 0) return nodes * wanted_.tasks_per_node;
    double all_gpus = std::max<double>(wanted_.gpus, nodes * wanted_.gpus_per_node);
    if (wanted_.gpus_per_task > 0) return std::max(nodes, std::floor(all_gpus / wanted_.gpus_per_task));
    return std::max(nodes, all_gpus * wanted_.tasks_per_gpu);
  }

  // The first node has the most.
  double tasks_on(std::uint32_t node) const { return divide_up(tasks() - node, request_.nodes); }

  double gpus() const {
    if (is_explicit("gpus")) return request_.gpus;
    return std::max(
        {static_cast<double>(wanted_.gpus_per_node), divide_up(wanted_.gpus, request_.nodes),
         tasks_on(0) * wanted_.gpus_per_task,
         wanted_.tasks > 0 && wanted_.tasks_per_gpu > 0 ? divide_up(tasks_on(0), wanted_.tasks_per_gpu) : 0.0,
         whole_node_gpus_});
  }

  double cpus_on(std::uint32_t node) const {
    if (is_explicit("cpus")) return request_.cpus;
    return std::max({tasks_on(node) * std::max(wanted_.cpus_per_task, 1U), gpus() * wanted_.cpus_per_gpu,
                     static_cast<double>(wanted_.min_cpus), whole_node_cpus_});
  }

  double memory() const {
    if (is_explicit("memory")) return request_.memory;
    return wanted_.memory + wanted_.memory_per_cpu * cpus_on(0) + wanted_.memory_per_gpu * gpus();
  }

  std::string find_label(const GivenOption& feature) {
    if (is_label(feature.value)) return feature.value;
    std::set<std::string> labels;
    std::set<std::string> matches;
    for (const ClusterNode& node : cluster()) {
      for (const auto& [name, units] : node.total.all()) {
        if (!is_label(name) || is_name_label(name)) continue;
        labels.insert(name);
        if (names_label(feature.value, name)) matches.insert(name);
      }
    }
    if (matches.size() == 1) return *matches.begin();
    std::string choices = fmt::to_string(fmt::join(matches.empty() ? labels : matches, ", "));
    feature.refuse(fmt::format("a feature or GPU type that matches exactly one label of the nodes ({})",
                               choices.empty() ? "they have none" : text::one_line(choices, 400)));
  }

  // Returns the nodes that could hold a bundle if they were idle.
  std::vector<const ClusterNode*> suitable_nodes() {
    std::vector<const ClusterNode*> nodes;
    for (const ClusterNode& node : cluster()) {
      auto has = [&](const std::string& label) { return node.total.units(label) > 0; };
      if (node.total.amount("cpu") >= cpus_on(0) && node.total.amount("gpu") >= gpus() &&
          node.total.amount("memory") >= memory() && std::ranges::all_of(request_.labels, has) &&
          std::ranges::count(request_.excluded_nodes, node.name) == 0 &&
          (wanted_.node_names.empty() || std::ranges::count(wanted_.node_names, node.name) > 0))
        nodes.push_back(&node);
    }
    return nodes;
  }

  // Like Slurm, this uses as few nodes as possible, and no more nodes than tasks.
  void choose_node_count() {
    std::uint32_t min = is_explicit("nodes") ? request_.nodes : wanted_.min_nodes;
    std::uint32_t max = is_explicit("nodes") ? request_.nodes : wanted_.max_nodes;
    auto named = static_cast<std::uint32_t>(wanted_.node_names.size());
    if (min == 0) {
      min = std::max(named, 1U);
      max = named > 0 ? named : std::max({wanted_.tasks, wanted_.gpus, 1U});
    }
    if (wanted_.tasks > 0) {
      max = std::min(max, wanted_.tasks);
      if (wanted_.tasks_per_node > 0) min = std::max(min, (wanted_.tasks - 1) / wanted_.tasks_per_node + 1);
      min = std::min(min, max);
    }
    if (min > kMaxTasksAndCpus)
      throw InvalidOption(fmt::format("--nodes must be at most {}, got {}", kMaxTasksAndCpus, min));
    // Nodes that are down or drained count only if the others do not suffice.
    for (bool counts_all : {false, true}) {
      auto counts = [&](const ClusterNode* node) { return counts_all || node->takes_work; };
      for (request_.nodes = min; min < max && request_.nodes <= std::min<std::size_t>(max, cluster().size());
           ++request_.nodes) {
        if (std::ranges::count_if(suitable_nodes(), counts) >= request_.nodes) return;
      }
    }
    request_.nodes = min;
  }

  // A bundle with all CPUs of the largest suitable nodes leaves no CPU on any node that it fits on.
  void take_whole_nodes() {
    std::vector<const ClusterNode*> nodes = suitable_nodes();
    if (std::ranges::count_if(nodes, &ClusterNode::takes_work) >= request_.nodes)
      std::erase_if(nodes, [](const ClusterNode* node) { return !node->takes_work; });
    double largest = 0;
    for (const ClusterNode* node : nodes) largest = std::max(largest, node->total.amount("cpu"));
    std::erase_if(nodes, [&](const ClusterNode* node) { return node->total.amount("cpu") < largest; });
    if (nodes.size() < request_.nodes)
      throw InvalidOption(
          fmt::format("--exclusive needs {} of the largest size that suits the job, but the cluster has {}; "
                      "select a size with "
                      "--constraint, or request the CPUs instead",
                      text::count_of(request_.nodes, "node", "nodes"), nodes.size()));
    whole_node_cpus_ = largest;
    whole_node_gpus_ = nodes.front()->total.amount("gpu");
    for (const ClusterNode* node : nodes)
      whole_node_gpus_ = std::min(whole_node_gpus_, node->total.amount("gpu"));
  }

  void restrict_to_named_nodes() {
    const std::vector<std::string>& names = wanted_.node_names;
    if (names.empty()) return;
    if (names.size() < request_.nodes)
      throw InvalidOption(
          fmt::format("--nodelist must name all {} nodes of the job, got {}", request_.nodes, names.size()));
    if (names.size() == 1) {
      request_.node = names.front();
      return;
    }
    for (const std::string& name : names) {
      if (std::ranges::count(cluster(), name, &ClusterNode::name) == 0)
        GivenOption{"--nodelist", name}.refuse("the name of a node in `troupe list nodes`");
    }
    for (const ClusterNode& node : cluster())
      if (std::ranges::count(names, node.name) == 0) request_.excluded_nodes.push_back(node.name);
  }

  SlurmResources wanted_;
  const NodeLookup& lookup_;
  JobRequest& request_;
  std::optional<std::vector<ClusterNode>> cluster_;
  double whole_node_cpus_ = 0;
  double whole_node_gpus_ = 0;
};

}  // namespace

std::vector<std::string> lay_out_tasks(SlurmResources wanted, const NodeLookup& lookup, JobRequest& request) {
  TaskLayout layout(std::move(wanted), lookup, request);
  layout.apply();
  return layout.variables();
}

}  // namespace troupe::jobs
