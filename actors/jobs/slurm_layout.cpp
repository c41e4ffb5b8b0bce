#include "actors/jobs/slurm_layout.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <cmath>
#include <map>
#include <set>

#include "core/base/labels.h"
#include "core/config/amounts.h"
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
    std::ranges::replace_if(out, [](unsigned char c) { return std::isalnum(c) == 0; }, '-');
    return out;
  };
  std::string value = label.substr(label.find('=') + 1);
  if (label.starts_with("gpu_model=")) return words(value).find(words(feature)) != std::string::npos;
  return value == feature || label == feature + "=true";
}

std::uint32_t count_of(const std::vector<const ClusterNode*>& nodes) {
  std::uint32_t count = 0;
  for (const ClusterNode* node : nodes) count += node->count;
  return count;
}

class TaskLayout {
 public:
  TaskLayout(SlurmResources wanted, const NodeLookup& lookup, JobRequest& request)
      : wanted_(std::move(wanted)), lookup_(lookup), request_(request) {}

  Layout apply() {
    select_partition();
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
    layout_.variables = variables();
    return std::move(layout_);
  }

 private:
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

  bool is_explicit(const char* key) const { return std::ranges::count(request_.explicit_numbers, key) > 0; }

  const QueueNodes& queue() {
    if (!queue_) queue_ = lookup_();
    return *queue_;
  }

  // Nodes with such a label leave no doubt about what --partition means.
  void select_partition() {
    std::string label = "partition=" + request_.queue;
    auto has_label = [&](const ClusterNode& node) { return node.total.units(label) > 0; };
    if (request_.queue.empty() || queue().is_bound || std::ranges::none_of(queue().nodes, has_label)) return;
    request_.labels.push_back(label);
    layout_.notes.push_back(fmt::format(
        "queue {} is not bound to nodes, so the job uses those with the label {}", request_.queue, label));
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
    for (const ClusterNode& node : queue().nodes) {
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

  std::vector<const ClusterNode*> all_nodes() {
    std::vector<const ClusterNode*> nodes;
    for (const ClusterNode& node : queue().nodes) nodes.push_back(&node);
    return nodes;
  }

  // Returns whether the node could hold a bundle if it were idle.
  bool suits(const ClusterNode& node) {
    auto has_label = [&](const std::string& label) { return node.total.units(label) > 0; };
    auto has_resource = [&](const std::string& entry) {
      auto wanted = parse_resource(entry);  // An invalid one is refused later.
      return !wanted || node.total.amount(wanted->first) >= wanted->second;
    };
    double cpus = wanted_.is_exclusive && !is_explicit("cpus") ? node.total.amount("cpu") : cpus_on(0);
    double bytes = is_explicit("memory") ? memory() : memory() + wanted_.memory_per_cpu * (cpus - cpus_on(0));
    if (bytes <= 0) bytes = cpus * queue().default_memory_per_cpu;
    return node.total.amount("cpu") >= cpus_on(0) && node.total.amount("gpu") >= gpus() &&
           node.total.amount("memory") >= bytes && std::ranges::all_of(request_.labels, has_label) &&
           std::ranges::all_of(request_.resources, has_resource) &&
           std::ranges::count(request_.excluded_nodes, node.name) == 0 &&
           (wanted_.node_names.empty() || std::ranges::count(wanted_.node_names, node.name) > 0);
  }

  std::vector<const ClusterNode*> suitable_nodes(bool counts_all) {
    std::vector<const ClusterNode*> nodes = all_nodes();
    std::erase_if(
        nodes, [&](const ClusterNode* node) { return !(counts_all || node->takes_work) || !suits(*node); });
    return nodes;
  }

  // Returns the nodes with the most CPUs among the sizes of which there are enough for the job, or none.
  std::vector<const ClusterNode*> largest_sufficient_size(
      const std::vector<const ClusterNode*>& nodes) const {
    std::map<std::int64_t, std::vector<const ClusterNode*>, std::greater<>> by_size;
    for (const ClusterNode* node : nodes) by_size[node->total.units("cpu")].push_back(node);
    for (const auto& [size, alike] : by_size)
      if (count_of(alike) >= request_.nodes) return alike;
    return {};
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
      for (request_.nodes = min; min < max && request_.nodes <= std::min(max, count_of(all_nodes()));
           ++request_.nodes) {
        std::vector<const ClusterNode*> nodes = suitable_nodes(counts_all);
        if (count_of(wanted_.is_exclusive ? largest_sufficient_size(nodes) : nodes) >= request_.nodes) return;
      }
    }
    request_.nodes = min;
  }

  // The job's bundles are equal, so its nodes must be of one size.
  void take_whole_nodes() {
    std::vector<const ClusterNode*> nodes = largest_sufficient_size(suitable_nodes(false));
    if (nodes.empty()) nodes = largest_sufficient_size(suitable_nodes(true));
    if (nodes.empty())
      throw InvalidOption(
          fmt::format("--exclusive needs {} of one size that can hold the job, but its queue has fewer; "
                      "request less, or request CPUs instead of whole nodes",
                      text::count_of(request_.nodes, "node", "nodes")));
    layout_.takes_whole_nodes = !is_explicit("cpus");
    whole_node_cpus_ = nodes.front()->total.amount("cpu");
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
      if (std::ranges::count(queue().nodes, name, &ClusterNode::name) == 0)
        GivenOption{"--nodelist", name}.refuse(queue().is_bound
                                                   ? "a node of the job's queue in `troupe queue list`"
                                                   : "the name of a node in `troupe list nodes`");
    }
    layout_.allowed_nodes = names;
  }

  SlurmResources wanted_;
  const NodeLookup& lookup_;
  JobRequest& request_;
  std::optional<QueueNodes> queue_;
  Layout layout_;
  double whole_node_cpus_ = 0;
  double whole_node_gpus_ = 0;
};

}  // namespace

Layout lay_out_tasks(SlurmResources wanted, const NodeLookup& lookup, JobRequest& request) {
  return TaskLayout(std::move(wanted), lookup, request).apply();
}

}  // namespace troupe::jobs
